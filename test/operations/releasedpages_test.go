package operations

import (
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/internal/releases"
	"github.com/spoolraft/spoolraft/internal/testtier"
	"github.com/spoolraft/spoolraft/test/parts"
)

const installationPage = "operations/systemd.md"

// TestReleasedPages runs the manual of each release with today's binary, clients and scripts.
func TestReleasedPages(t *testing.T) {
	testtier.Need(t, testtier.All, "starts processes")
	t.Parallel()
	binary := parts.Build(t)
	releases.Each(t, func(t *testing.T, r releases.Release) {
		if r != releases.Latest() {
			testtier.Need(t, testtier.Nightly, "runs the manual of an older release")
		}
		excluded, source := exclusions(t, r, "page"), unpack(t, r)
		all := matching(t, source, "docs/*.md")
		maps.Copy(all, matching(t, source, "docs/*/*.md"))
		for path, text := range all {
			for _, output := range exclusions(t, r, "output") {
				text = regexp.MustCompile(output).ReplaceAllString(text, "${1}...")
			}
			for _, command := range exclusions(t, r, "stderr") {
				text = regexp.MustCompile(`(?m)^\$ `+command+`$`).ReplaceAllString(text, "${0} 2> /dev/null")
			}
			must(t, os.WriteFile(path, []byte(text), 0o600))
			name := strings.TrimPrefix(path, source+"/docs/")
			if !runsByItself(text) || slices.Contains(excluded, name) {
				continue
			}
			t.Run(name, func(t *testing.T) {
				if firstSteps := name == "tutorial.md" || name == installationPage; !firstSteps {
					testtier.Need(t, testtier.Nightly, "runs the whole manual of each release")
				}
				t.Parallel()
				runPageOf(t, source, binary, checkout(t), path, pageTimeout)
			})
		}
	})
}

// TestReleasedInstallers installs today's binary with the page, the scripts and the units of a release, as a
// team does that has copied them into its own automation.
func TestReleasedInstallers(t *testing.T) {
	testtier.Need(t, testtier.All, "starts processes")
	t.Parallel()
	binary := parts.Build(t)
	releases.Each(t, func(t *testing.T, r releases.Release) {
		source := unpack(t, r)
		page := filepath.Join(source, "docs", installationPage)
		if hasInstaller := len(matching(t, source, "deploy/install.sh")) > 0; hasInstaller {
			runPageOf(t, source, binary, source, page, pageTimeout)
		}
	})
}

// TestReleasedRunbooks installs the latest release, and then upgrades, renews, recovers and restores the
// cluster as the manual of that release says.
func TestReleasedRunbooks(t *testing.T) {
	testtier.Need(t, testtier.Nightly, "repeats TestSequences with another manual")
	parts.NeedRelease(t)
	t.Parallel()
	old, err := parts.BuildRelease(t.TempDir())
	must(t, err)
	s := &sequence{t: t, Rand: rand.New(rand.NewPCG(*firstSeed, 0)), manual: filepath.Dir(old), release: filepath.Dir(old)}
	s.draw(true)
	s.play(parts.Build(t))
}
