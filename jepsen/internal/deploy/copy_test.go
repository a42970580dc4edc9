package deploy

import (
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// Restoring a saved copy of a node's data directory discards later changes. A clone, which is a second
// instance of the node, runs on that copy alongside the original.
func TestOlderCopiesAndClones(t *testing.T) {
	for name, disks := range map[string]bool{"directory": false, "disk": true} {
		t.Run(name, func(t *testing.T) {
			p := startStubs(t, disks)
			must(t, p.Save("n1")) // At this point, the node has started once.
			for range 2 {
				must(t, p.Start("n1"))
				awaitAll(t, p)
				must(t, p.Kill("n1"))
			}
			if n := starts(p, "n1", "flushed"); n != 3 {
				t.Errorf("%d starts before the copy is put back", n)
			}
			must(t, p.PutBack("n1"))
			must(t, p.Start("n1"))
			awaitAll(t, p)
			if n := starts(p, "n1", "flushed"); n != 2 {
				t.Errorf("%d starts after the copy was put back", n)
			}
			ready, end, err := p.Clone("n1")
			must(t, err)
			await.Until(t, "the clone is up", func() bool { return ready(t.Context()) == nil })
			must(t, end())
			awaitAll(t, p)
			if exits := p.Exits(); len(exits) > 0 {
				t.Errorf("exits that were asked for are reported: %v", exits)
			}
		})
	}
}
