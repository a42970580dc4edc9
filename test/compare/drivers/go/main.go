// The Go driver performs the [load.Task] in its argument, with spoolraft's client or NATS's.
package main

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
)

// poolSize is the number of random bytes from whose text the payloads are cut.
const poolSize = 12 << 20

// library is a client of one queue. Its methods end the program if they fail.
type library interface {
	send(key string, payload []byte)
	// work acks each message after handle has returned, and passes it on if the task says so. It never returns.
	work(handle func(payload []byte))
}

func main() {
	var task load.Task
	check(json.Unmarshal([]byte(os.Args[1]), &task))
	queue := map[string]func(load.Task) library{"spoolraft": newSpoolraft, "nats": newNATS}[task.System](task)
	pause := time.Duration(task.PauseMs) * time.Millisecond
	switch task.Role {
	case load.Send, load.Publish:
		sendForever(queue, task)
	case load.Work, load.Pass:
		queue.work(func([]byte) { time.Sleep(pause) })
	case load.Time:
		timeJobs(queue, task.Size, pause)
	case load.Print:
		queue.work(func(payload []byte) { must(fmt.Printf("%s\n", payload)) })
	case load.Post:
		web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: task.Concurrency}}
		queue.work(func(payload []byte) {
			response := must(web.Post(task.URL, "application/octet-stream", bytes.NewReader(payload)))
			must(io.Copy(io.Discard, response.Body))
			check(response.Body.Close())
		})
	}
}

func sendForever(queue library, task load.Task) {
	random := make([]byte, poolSize)
	must(rand.Read(random))
	pool := base64.StdEncoding.AppendEncode(nil, random)
	pieces := len(pool) / task.Size
	for caller := range task.Concurrency {
		go func() {
			for n := caller; ; n += task.Concurrency {
				key := ""
				if !task.Keyless {
					key = rand.Text()
				}
				queue.send(key, pool[n%pieces*task.Size:][:task.Size])
			}
		}()
	}
	select {}
}

func timeJobs(queue library, size int, pause time.Duration) {
	start := time.Now()
	nowMs := func() float64 { return time.Since(start).Seconds() * 1000 }
	go queue.work(func(payload []byte) {
		sent := must(strconv.ParseFloat(string(bytes.TrimSpace(payload)), 64))
		fmt.Printf("%.3f\n", nowMs()-sent)
	})
	for {
		queue.send(rand.Text(), fmt.Appendf(nil, "%*.3f", size, nowMs()))
		time.Sleep(pause)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
