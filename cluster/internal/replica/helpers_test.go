package replica

import (
	"fmt"

	"github.com/spoolraft/spoolraft/fsm"
)

func keyed(queue, key, payload string) fsm.Command {
	return fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: queue, Keyed: true, Key: fsm.FingerprintOf(key), Payload: payload}
}

func key(i int) string { return fmt.Sprintf("key-%d", i) }
