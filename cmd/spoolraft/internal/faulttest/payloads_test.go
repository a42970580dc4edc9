package faulttest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestAChangeIsShownWhereItIs(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		padding := strings.Repeat("é", random.IntN(60))
		var lines []string
		for n := range 12 {
			lines = append(lines, fmt.Sprintf(`{"total": %d.50, "note": %q, "id": "order-%d"}`, n, padding, n))
		}
		n := random.IntN(len(lines))
		payload := fmt.Sprintf(`{"id":"order-%d","note":%q,"total":%d.5}`, n, padding, n)
		if random.IntN(2) == 0 {
			payload = `{"version":1,"data":` + payload + `}`
		}
		stored, line, _ := strings.Cut(describeChange(content{text: payload}, lines), " where ")
		if !strings.Contains(stored, fmt.Sprintf(":%d.5}", n)) || !strings.Contains(line, fmt.Sprintf(":%d.50}", n)) {
			t.Fatalf("%s: %s where %s", payload, stored, line)
		}
	}
}

func TestABinaryPayloadNeedsADecoder(t *testing.T) {
	for _, payload := range []string{"\n\x07order-1", "\x81\xa2id\xa7order-1", "\x1f\x8b\x08"} {
		if got := describeChange(content{text: payload}, []string{"order-1"}); !strings.Contains(got, "--decode") {
			t.Errorf("%q: %s", payload, got)
		}
	}
}
