package load

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

// PoolSize is the number of bytes from which payloads are cut, and so the largest [Plan.Size]. It exceeds
// the window of any system's compressor, which therefore gains nothing when the payloads start over.
const PoolSize = 64 << 20

var randomPool = sync.OnceValue(func() []byte {
	pool := make([]byte, PoolSize)
	rand.NewChaCha8([32]byte{}).Read(pool)
	return pool
})

// jsonPool holds one order event per line.
var jsonPool = sync.OnceValue(func() []byte {
	const event = `{"order":"%016x","event":"%s","time":"%s","accountId":%d,"item":{"article":"A-%05d","units":%d},"totalCents":%d,"currency":"USD"}` + "\n"
	kinds := []string{"placed", "charged", "picked", "delivered", "returned"}
	day := time.Date(2026, time.March, 2, 0, 0, 0, 0, time.UTC)
	random := rand.New(rand.NewPCG(1, 1))
	pool := make([]byte, 0, PoolSize+1024)
	for len(pool) < PoolSize {
		at := day.Add(time.Duration(random.Int64N(int64(24 * time.Hour))))
		pool = fmt.Appendf(pool, event, random.Uint64(), kinds[random.IntN(len(kinds))], at.Format(time.RFC3339),
			random.IntN(1_000_000), random.IntN(100_000), 1+random.IntN(9), random.IntN(100_000))
	}
	return pool
})

// payloads returns a function that gives the payload of the nth operation. Payloads are consecutive pieces
// of a pool, so they may begin and end within a JSON event.
func (p Plan) payloads() func(n int) []byte {
	generate := randomPool
	if p.JSON {
		generate = jsonPool
	}
	pool, pieces := generate(), PoolSize/max(p.Size, 1)
	return func(n int) []byte { return pool[n%pieces*p.Size:][:p.Size] }
}
