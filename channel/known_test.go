package channel_test

import (
	"net/http"
	"testing"

	"github.com/spoolraft/spoolraft/channel"
)

// A repeat arrives while its key's first delivery runs, and again afterwards. The store may fail for any of the three.
func TestANodeRunsAKeyOnceWhateverTheStoreAnswers(t *testing.T) {
	for outages := range 1 << 3 {
		r := newRig(t, dedup, httpStep)
		setStore := func(delivery int) {
			const attempts = 2
			r.store.fail("claim", attempts*(outages>>delivery&1))
		}
		r.server = func(*http.Request) (int, string) {
			if r.runs == 1 {
				setStore(1)
				r.refused(keyed("k"), http.StatusConflict, channel.KindInFlight)
			}
			return http.StatusOK, ""
		}
		setStore(0)
		r.ok(keyed("k"))
		onlyTheStoreKnows := outages&1 == 0
		if !onlyTheStoreKnows {
			setStore(2)
		}
		r.refused(keyed("k"), http.StatusConflict, channel.KindDuplicate)
		if r.runs != 1 {
			t.Errorf("with the outages %03b, the key ran %d times", outages, r.runs)
		}
	}
}
