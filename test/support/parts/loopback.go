package parts

import (
	"fmt"
	"math/rand/v2"
)

// LoopbackNetwork returns a random loopback address without its last number, such as
// "127.31.7.". Linux routes all such addresses to this machine, so nodes can use their default
// ports on them as if each had its own machine.
func LoopbackNetwork() string { return fmt.Sprintf("127.%d.%d.", 1+rand.IntN(254), rand.IntN(256)) }
