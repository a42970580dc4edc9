// Package zones loads time zones from the newest rules that it can find. Go's own copy changes only with Go's major
// releases, so this package embeds IANA's database, which update.sh renews.
package zones

import (
	"archive/zip"
	"bufio"
	"bytes"
	"cmp"
	_ "embed"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"
)

//go:embed zoneinfo.zip
var builtIn []byte

const systemDirectory = "/usr/share/zoneinfo"

// Rules loads each zone once, so that everything in a process agrees on it even if the files change.
type Rules struct {
	Version string // IANA's name for the preferred source, such as 2026f, or "unknown"
	Origin  string // its path, or "built in"
	Ignored string // the value of ZONEINFO, if that cannot be read

	sources []fs.FS // in the order of preference
	loaded  sync.Map
}

// Current returns the rules of this process.
var Current = sync.OnceValue(func() *Rules { return find(os.Getenv("ZONEINFO"), systemDirectory) })

// find prefers the files that the user has chosen. The system's files come next, unless they are known to be older than ours.
func find(chosen, system string) *Rules {
	r := new(Rules)
	ours, _ := zip.NewReader(bytes.NewReader(builtIn), int64(len(builtIn))) // The tests open it.
	r.prefer(ours, "built in")
	if files := open(system); files != nil {
		version := versionOf(files)
		if isOlder := version != "" && version < r.Version; isOlder {
			r.sources = append(r.sources, files) // It may have a zone that we lack.
		} else {
			r.prefer(files, system)
		}
	}
	if files := open(chosen); files != nil {
		r.prefer(files, chosen)
	} else {
		r.Ignored = chosen
	}
	return r
}

func (r *Rules) prefer(files fs.FS, origin string) {
	r.sources = append([]fs.FS{files}, r.sources...)
	r.Version, r.Origin = cmp.Or(versionOf(files), "unknown"), origin
}

// open returns the files of a directory or a zip archive, or nil if there are none.
func open(path string) fs.FS {
	if entries, _ := os.ReadDir(path); len(entries) > 0 {
		return os.DirFS(path)
	}
	if archive, err := zip.OpenReader(path); err == nil {
		return archive
	}
	return nil
}

// versionOf returns the version that the files state, or "". Systems differ in where they state it.
func versionOf(files fs.FS) string {
	for _, name := range []string{"+VERSION", "tzdata.zi"} {
		text, _ := fs.ReadFile(files, name)
		if lines := bufio.NewScanner(bytes.NewReader(text)); lines.Scan() {
			return strings.ToValidUTF8(strings.TrimPrefix(lines.Text(), "# version "), "")
		}
	}
	return ""
}

// Load returns the zone with an IANA name, from the first source that has it.
func (r *Rules) Load(name string) (*time.Location, error) {
	if name == "UTC" {
		return time.UTC, nil
	}
	if zone, ok := r.loaded.Load(name); ok {
		return zone.(*time.Location), nil
	}
	for _, files := range r.sources {
		data, _ := fs.ReadFile(files, name) // A missing file fails like a damaged one.
		if zone, err := time.LoadLocationFromTZData(name, data); err == nil {
			first, _ := r.loaded.LoadOrStore(name, zone)
			return first.(*time.Location), nil
		}
	}
	return nil, fmt.Errorf("the time zone %q is unknown", name)
}
