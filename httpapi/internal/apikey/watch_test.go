package apikey

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWatchersWakeOnlyIfTheirKeyLosesAPermission(t *testing.T) {
	const key = "a-key-that-is-watched"
	for line, wakes := range map[string]bool{
		key + " scopes=send,receive spools=a,b name=renamed": false,
		key:                                     false,
		key + " scopes=send spools=a,b":         true,
		key + " scopes=send,receive spools=a,c": true,
		key + " blocked":                        true,
		"another-key-in-its-place":              true,
	} {
		synctest.Test(t, func(t *testing.T) {
			file := new(File)
			load := func(text string) {
				if _, err := file.Reload(strings.NewReader(text)); err != nil {
					t.Fatal(err)
				}
			}
			load(key + " scopes=send,receive spools=a,b")
			s, woken := NewStore(newTestCluster(t), file, nil), make(chan struct{}, 1)
			k, _ := s.Find(DigestOf(key))
			stop := s.Watch(DigestOf(key), k, func() { woken <- struct{}{} })
			load(line)
			time.Sleep(2 * filePoll)
			if got := len(woken) > 0; got != wakes {
				t.Errorf("after the line %q, woken is %v", line, got)
			}
			stop()
		})
	}
}
