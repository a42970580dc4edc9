package throttle

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAllow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Log
		for second := range 7 {
			if got := l.Allow(3 * time.Second); got != (second%3 == 0) {
				t.Errorf("Allow returned %v after %d seconds", got, second)
			}
			time.Sleep(time.Second)
		}
	})
}
