package operations

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	codeBlock   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan    = regexp.MustCompile("`[^`\n]*`")
	link        = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading     = regexp.MustCompile(`(?m)^#+ (.+)$`)
	notInAnchor = regexp.MustCompile(`[^\pL\pN _-]`)
	// manualPath matches a reference to a page of the manual, either by its path from the root of the
	// repository or by its public URL.
	manualPath = regexp.MustCompile(`(?:[^\w/]|\.\./|spoolraft/blob/main/)(docs/[\w/-]+\.md(?:#[\w-]+)?)`)
)

// TestLinks checks the relative links of all Markdown files. It also checks the references to manual pages
// in code, alerts and deployment files.
func TestLinks(t *testing.T) {
	for _, file := range sourceFiles(t, ".") {
		for _, target := range brokenLinks(os.DirFS(root), file, read(t, file)) {
			t.Errorf("%s refers to %s, which does not exist", file, target)
		}
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	const page = "docs" + "/a.md" // The string is split to hide it from TestLinks.
	files := fstest.MapFS{page: {Data: []byte("# Roll `back`, now\n## Twice\n## Twice\n```\n# comment\n```\n")}}
	for _, c := range []struct {
		file, text string
		broken     int
	}{
		{page, "[x](#roll-back-now) [x](a.md#twice-1) [x](../docs) [x](https://example.com/b.md) `[x](b.md)`", 0},
		{page, "[x](b.md) [x](#comment) [x](a.md#twice-2) ![x](a.png)", 4},
		{"main.go", "// See " + page + "#twice.", 0},
		{"main.go", "// See " + page + "#never.", 1},
		{"alerts.yml", "https://github.com/spoolraft/spoolraft/blob/main/" + page + "#never", 1},
	} {
		if got := brokenLinks(files, c.file, c.text); len(got) != c.broken {
			t.Errorf("%s: got the broken links %q, want %d", c.text, got, c.broken)
		}
	}
}

func TestTheNavigationListsEveryPage(t *testing.T) {
	const site = "tools/site/zensical.toml"
	navigation := read(t, site)
	for _, page := range pages(t, "docs") {
		if !strings.Contains(navigation, `"`+strings.TrimPrefix(page, "docs/")+`"`) {
			t.Errorf("the navigation in %s lacks %s", site, page)
		}
	}
}

func TestTheOverviewLinksEveryPage(t *testing.T) {
	const overview = "docs/index.md"
	linked := targets(overview, read(t, overview))
	for _, page := range pages(t, "docs") {
		if page != overview && !slices.Contains(linked, page) {
			t.Errorf("%s does not link %s", overview, page)
		}
	}
}

// brokenLinks returns the link targets in text that do not exist in the given file system. The parameter
// "file" is the path that text was read from.
func brokenLinks(files fs.FS, file, text string) []string {
	return slices.DeleteFunc(targets(file, text), func(target string) bool {
		name, anchor, hasAnchor := strings.Cut(target, "#")
		if !hasAnchor {
			_, err := fs.Stat(files, name)
			return err == nil
		}
		page, err := fs.ReadFile(files, name)
		return err == nil && slices.Contains(anchors(string(page)), anchor)
	})
}

// targets returns the link targets in a file's text. Each target is a path from the root of the
// repository, with an optional anchor.
func targets(file, text string) []string {
	if strings.ContainsRune(text, 0) { // Skip binary files.
		return nil
	}
	var all []string
	for _, match := range manualPath.FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	if strings.HasSuffix(file, ".md") {
		prose := codeSpan.ReplaceAllString(codeBlock.ReplaceAllString(text, ""), "")
		for _, match := range link.FindAllStringSubmatch(prose, -1) {
			if target := match[1]; strings.HasPrefix(target, "#") {
				all = append(all, file+target)
			} else if !strings.Contains(target, ":") {
				all = append(all, path.Join(path.Dir(file), target))
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// anchors returns the anchors that GitHub gives to the headings of a page.
func anchors(page string) []string {
	var all []string
	for _, match := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		title := strings.ToLower(link.ReplaceAllString(match[1], ""))
		base := strings.ReplaceAll(notInAnchor.ReplaceAllString(title, ""), " ", "-")
		anchor := base
		for n := 1; slices.Contains(all, anchor); n++ {
			anchor = fmt.Sprint(base, "-", n)
		}
		all = append(all, anchor)
	}
	return all
}
