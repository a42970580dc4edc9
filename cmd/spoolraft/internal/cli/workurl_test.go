package cli

import (
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/push"
)

func TestAPossiblyBadMessageIsPostponedOnlyIfTheClusterSparesIt(t *testing.T) {
	older, current := reply{status: 200, body: `{"features":["delivery"]}`}, reply{status: 200, body: `{"features":["sparing"]}`}
	done := reply{status: 204}
	for name, tt := range map[string]struct {
		busy    bool
		replies []reply
		want    []string
	}{
		"a current cluster": {false, []reply{current, done}, []string{"features", "postpone", "postpone"}},
		"an older cluster":  {false, []reply{older, done}, []string{"features", "release", "release"}},
		"no list":           {false, []reply{{status: 404}, done}, []string{"features", "release", "release"}},
		"a busy service":    {true, []reply{done}, []string{"postpone", "postpone"}},
	} {
		f := &fake{t: t, replies: tt.replies}
		api, err := client.New(client.Config{Nodes: []string{newServer(t, f)}, Key: "secret"})
		if err != nil {
			t.Fatal(err)
		}
		settler := &postSettler{api: api}
		for range 2 {
			s := push.Settlement{Settle: client.Settle{Lease: "l1", Op: client.OpRelease, Delay: time.Second}, Busy: tt.busy}
			if err := settler.settle(t.Context(), s); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		var got []string
		for _, r := range f.requests() {
			route, _, _ := strings.Cut(r.line, "?")
			got = append(got, path.Base(route))
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: the requests are %v, want %v", name, got, tt.want)
		}
	}
}
