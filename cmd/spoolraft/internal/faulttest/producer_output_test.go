package faulttest

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestOnlyUnusualOutputReportsALoss(t *testing.T) {
	routine := printed{stdout: "retrying lamp after 503\n10:00:01 sent lamp as 1-1\n"}
	for output, want := range map[printed]string{
		{}: "",
		{stdout: "10:00:02 sent chair as None\n"}:   "",
		{stdout: "retrying chair after 507\n"}:      "",
		{stdout: "refused: chair\r\nsent lamp\n"}:   "refused: chair",
		{stdout: "2 not sent"}:                      "2 not sent",
		{stdout: "sent chair\n", stderr: "chair\n"}: "chair",
	} {
		if got := output.unusualLine(routine, []string{"lamp", "chair"}); got != want {
			t.Errorf("%q: got %q, want %q", output, got, want)
		}
	}
}

func TestAnEchoIsNeverUnusual(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	echo := func(name string) printed {
		queue := (&Options{Seed: random.Uint32()}).queueName(name)
		return printed{stderr: fmt.Sprintf("sent lamp to %s with key %016x in %.1fms\n", queue, random.Uint64(), random.Float64())}
	}
	for range 1000 {
		if got := echo("full").unusualLine(echo(caseNone), nil); got != "" {
			t.Fatalf("%q counts as a report", got)
		}
	}
}
