package worker

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/push"
)

func TestAPossiblyBadMessageIsPostponedOnlyIfTheClusterSparesIt(t *testing.T) {
	const older, current = `{"features":["delivery"]}`, `{"features":["sparing"]}`
	for name, tt := range map[string]struct {
		busy     bool
		features string
		want     []string
	}{
		"a current cluster": {false, current, []string{"features", "postpone", "postpone"}},
		"an older cluster":  {false, older, []string{"features", "release", "release"}},
		"no list":           {false, "", []string{"features", "release", "release"}},
		"a busy service":    {true, "", []string{"postpone", "postpone"}},
	} {
		var got []string
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			route := path.Base(r.URL.Path)
			switch got = append(got, route); {
			case route != "features":
				w.WriteHeader(http.StatusNoContent)
			case tt.features == "":
				w.WriteHeader(http.StatusNotFound)
			default:
				fmt.Fprint(w, tt.features)
			}
		}))
		api, err := client.New(client.Config{Nodes: []string{node.URL}, Key: "secret"})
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
		node.Close() // It waits for the handlers.
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: the requests are %v, want %v", name, got, tt.want)
		}
	}
}
