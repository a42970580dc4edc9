package imports

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

func TestAnOlderClusterGetsDelaysOfUpToAWeek(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const week = 7 * 24 * time.Hour
		e := entry{Message: client.Message{DeliverAt: time.Now().Add(week)}}
		if err := e.turnTimeIntoDelay(); err != nil || e.Delay != week || !e.DeliverAt.IsZero() {
			t.Errorf("got %+v, %v", e, err)
		}
		e.DeliverAt = time.Now().Add(week + time.Second)
		if err := e.turnTimeIntoDelay(); err == nil || !strings.Contains(err.Error(), "--drop-times") {
			t.Errorf("got %v", err)
		}
	})
}
