package budget

import (
	"testing"
	"time"
)

func TestForcedCollectionsBecomeRareUntilTheMemoryRises(t *testing.T) {
	var p collectionPace
	for range 10 {
		p.collected(time.Millisecond)
	}
	if got := p.pause(); got != 10*time.Second {
		t.Errorf("on a node that stays full, the pause is %v", got)
	}
	p.hurry()
	if got := p.pause(); got != 100*time.Millisecond {
		t.Errorf("after a rise, the pause is %v", got)
	}
}

func TestForcedCollectionsTakeAtMostATwentiethOfTheTime(t *testing.T) {
	for took := time.Millisecond; took < time.Minute; took *= 3 {
		var p collectionPace
		p.collected(took)
		p.hurry()
		if got := p.pause(); got < 20*took {
			t.Errorf("after a collection of %v, the pause is %v", took, got)
		}
	}
}
