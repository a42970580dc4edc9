// Command producer-wrong is a variant of producer-right that makes the two most common mistakes. It uses
// retries and deduplication keys, and works correctly as long as no request fails:
//
//	producer-wrong [QUEUE] < orders.txt
package main

import (
	"bufio"
	"crypto/rand"
	"log"
	"net/http"
	"os"
	"strings"
	"time"
)

func main() {
	log.SetFlags(0)
	queue := os.Getenv("SPOOLER_QUEUE")
	if len(os.Args) > 1 {
		queue = os.Args[1]
	}
	if queue == "" || len(os.Args) > 2 {
		log.Fatal("usage: producer-wrong QUEUE < ORDERS, with SPOOLER_API and SPOOLER_KEY set")
	}
	node, _, _ := strings.Cut(os.Getenv("SPOOLER_API"), ",")
	url := strings.TrimSuffix(node, "/v1") + "/v1/spools/default/queues/" + queue + "/send"
	orders := bufio.NewScanner(os.Stdin)
	for orders.Scan() {
		if err := send(url, orders.Text()); err != nil {
			log.Fatal(err)
		}
	}
}

func send(url, order string) error {
	var last error
	for range 10 {
		req, err := http.NewRequest(http.MethodPost, url, strings.NewReader(order))
		if err != nil {
			return err
		}
		req.Header.Set("Authorization", "Bearer "+os.Getenv("SPOOLER_KEY"))
		// The first mistake: each attempt gets a new key, although the key should identify the order. If only the
		// response was lost, the next attempt stores the order again.
		req.Header.Set("Spooler-Dedup-String", rand.Text())
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			last = err
			time.Sleep(50 * time.Millisecond)
			continue
		}
		// The second mistake: any response counts as success. If it is a 503,
		// the order is lost.
		return res.Body.Close()
	}
	return last
}
