package operations

import (
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/internal/releases"
	"github.com/spoolraft/spoolraft/internal/testtier"
	"github.com/spoolraft/spoolraft/test/parts"
)

const installationPage = "operations/systemd.md"

// lastExactRelease is 0.8.0, the last release whose manual was written for tests that mask and ignore no output.
const lastExactRelease = "a6e5315b"

// showsExactOutput reports whether r is lastExactRelease or an earlier release.
func showsExactOutput(r releases.Release) bool {
	all := releases.All()
	last := slices.IndexFunc(all, func(other releases.Release) bool { return other.Name == lastExactRelease })
	return slices.Contains(all[:last+1], r)
}

func TestOnlyEarlyManualsShowExactOutput(t *testing.T) {
	const early = 8 // 0.1.0 to 0.8.0
	for i, r := range append(releases.All(), releases.Release{Name: "next"}) {
		if got, want := showsExactOutput(r), i < early; got != want {
			t.Errorf("%s: got %v, want %v", r.Name, got, want)
		}
	}
}

// runPageOf runs a page by the rules for which the manual of a release was written.
func runPageOf(t *testing.T, r releases.Release, binary, repo, page string, timeout time.Duration) {
	if !showsExactOutput(r) {
		runPage(t, binary, repo, page, timeout)
		return
	}
	inShell(t, binary, repo, timeout, func(shell *exec.Cmd, local *strings.Replacer) { parts.RunPageExactly(t, shell, page, local) })
}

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
				runPageOf(t, r, binary, checkout(t), path, pageTimeout)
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
			runPageOf(t, r, binary, source, page, pageTimeout)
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
