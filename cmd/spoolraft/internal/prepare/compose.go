package prepare

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"text/template"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
	"github.com/spoolraft/spoolraft/internal/budget"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

const (
	composeOptionsFile = "compose.json"

	// DefaultComposeMemory is the memory limit of a node's container, unless another was chosen.
	DefaultComposeMemory = budget.Size(1 << 30)
	minComposeMemory     = budget.Size(128 << 20)
)

// Compose holds the options for the nodes' Compose files. It is the content of compose.json. The zero
// value means that the nodes get no such files.
type Compose struct {
	Image   string      `json:"image"`
	Memory  budget.Size `json:"memory"`
	Data    string      `json:"data,omitempty"`    // the parent of a node's data directory, or "" for a Docker volume
	Backups string      `json:"backups,omitempty"` // the parent of a node's directory for backups, or "" for no backups
}

// isUsed reports whether the nodes get Compose files.
func (c Compose) isUsed() bool { return c != Compose{} }

// hasSameDataAs reports whether a node looks for its data in the same place under both sets of options.
func (c Compose) hasSameDataAs(other Compose) bool {
	return c.isUsed() == other.isUsed() && c.Data == other.Data
}

// These patterns admit no character that means something to YAML or to Compose inside double quotes.
var (
	imageName   = regexp.MustCompile(`^[a-z0-9][\w.:/@-]*$`)
	machinePath = regexp.MustCompile(`^(/[\w.@+-]+)+$`)
)

// savedCompose returns the options of the earlier runs, or the zero value if they wrote no Compose files.
func (r Request) savedCompose() (saved Compose, err error) {
	text, err := textfile.Read(filepath.Join(r.Dir, composeOptionsFile))
	if err == nil {
		err = text.JSON(&saved)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return saved, nil
	}
	return saved, err
}

// composeOptions returns the saved options with those of the request applied, and checks them.
func (r Request) composeOptions(saved Compose, nodes []Node) (Compose, error) {
	if !saved.isUsed() && !r.Compose.isUsed() {
		return saved, nil
	}
	c := Compose{
		Image:   cmp.Or(r.Compose.Image, saved.Image),
		Memory:  cmp.Or(r.Compose.Memory, saved.Memory, DefaultComposeMemory),
		Data:    directory(cmp.Or(r.Compose.Data, saved.Data)),
		Backups: directory(cmp.Or(r.Compose.Backups, saved.Backups)),
	}
	return c, c.check(nodes)
}

// directory returns the value of an option that names a directory, or that "none" turns off.
func directory(path string) string {
	if path == "none" {
		return ""
	}
	return cmp.Or(strings.TrimRight(path, "/"), path)
}

func (c Compose) check(nodes []Node) error {
	switch {
	case c.Image == "":
		return inputErrorf("the Compose files need an image: add --compose IMAGE")
	case !imageName.MatchString(c.Image):
		return inputErrorf("--compose needs the name of an image, such as registry.example.com/spoolraft:TAG, but got %q", c.Image)
	case c.Memory < minComposeMemory:
		return inputErrorf("--compose-memory %s must be at least %s", c.Memory, minComposeMemory)
	case c.Data != "" && c.Data == c.Backups:
		return inputErrorf("--compose-data and --compose-backups must be different directories")
	}
	for _, path := range []string{c.Data, c.Backups} {
		if path != "" && !machinePath.MatchString(path) {
			return inputErrorf("the directory %q must be an absolute path such as /srv/spoolraft, with only letters, digits and . _ @ + - in its names", path)
		}
	}
	for _, n := range nodes {
		if net.ParseIP(n.Host) == nil { // A machine often resolves its own name to a loopback address.
			return inputErrorf("under Compose, a node listens for the others only on its own IP address, but %s has the host name %s: write %[1]s=ADDRESS, and give names for clients with --host", n.Name, n.Host)
		}
	}
	return nil
}

func (c Compose) saveIn(dir string) error {
	text, _ := json.MarshalIndent(c, "", "  ") // Strings and sizes always encode.
	return durable.WriteFile(filepath.Join(dir, composeOptionsFile), append(text, '\n'))
}

//go:embed compose.yaml.tmpl
var composeTemplate string

// file returns a node's compose.yaml. trusted holds the CA certificates that its backups trust.
func (c Compose) file(n Node, trusted []byte) ([]byte, error) {
	parsed, err := template.New("").Parse(composeTemplate)
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	err = parsed.Execute(&text, map[string]any{
		"Name":        n.Name,
		"Host":        n.Host,
		"Project":     "spoolraft-" + strings.ToLower(strings.ReplaceAll(n.Name, ".", "-")),
		"Peer":        net.JoinHostPort(n.Host, peerPort),
		"Gossip":      net.JoinHostPort(n.Host, gossipPort),
		"Image":       c.Image,
		"Memory":      c.Memory,
		"MemoryBytes": int64(c.Memory),
		"Data":        c.Data,
		"Backups":     c.Backups,
		"TrustedSum":  fmt.Sprintf("%.8x", sha256.Sum256(trusted)),
	})
	return text.Bytes(), err
}
