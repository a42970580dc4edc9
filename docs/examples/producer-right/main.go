// Command producer-right sends each line of its standard input to a queue as one order. It
// stores each order once, even if requests fail:
//
//	producer-right [QUEUE] < orders.txt
//
// SPOOLER_API lists the nodes, and SPOOLER_QUEUE is the default queue.
// Each line starts with an order number, which becomes the deduplication key. The function try
// decides which failures to retry.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// attemptTimeout limits one attempt, so that a hung server leaves time for retries.
	attemptTimeout = 5 * time.Second
	// orderTimeout limits all attempts for one order. The queue's deduplication window must be
	// longer.
	orderTimeout = time.Minute

	firstPause = 50 * time.Millisecond
	maxPause   = 2 * time.Second
)

func main() {
	log.SetFlags(0)
	queue := os.Getenv("SPOOLER_QUEUE")
	if len(os.Args) > 1 {
		queue = os.Args[1]
	}
	if queue == "" || len(os.Args) > 2 {
		log.Fatal("usage: producer-right QUEUE < ORDERS, with SPOOLER_API and SPOOLER_KEY set")
	}
	var urls []string
	for node := range strings.SplitSeq(os.Getenv("SPOOLER_API"), ",") {
		urls = append(urls, strings.TrimSuffix(node, "/v1")+"/v1/spools/default/queues/"+queue+"/send")
	}
	orders := bufio.NewScanner(os.Stdin)
	for orders.Scan() {
		// The key is the order number. It is the same in every attempt, and in every run of
		// this program.
		key, _, _ := strings.Cut(orders.Text(), " ")
		if err := send(urls, key, orders.Text()); err != nil {
			log.Fatalf("%s: %v; fix the cause and run this again: no order will be stored twice", key, err)
		}
	}
	if err := orders.Err(); err != nil {
		log.Fatal(err)
	}
}

// send retries an order until it is stored, it is rejected permanently, or orderTimeout passes. After a
// failure, it moves the next node to the front of urls.
func send(urls []string, key, order string) error {
	ctx, cancel := context.WithTimeout(context.Background(), orderTimeout)
	defer cancel()
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		again, wait, err := try(ctx, urls[0], key, order)
		if err == nil || !again {
			return err
		}
		copy(urls, slices.Concat(urls[1:], urls[:1]))
		// Jitter keeps producers from retrying at the same moment.
		wait = max(wait, pause/2+rand.N(pause/2))
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return fmt.Errorf("gave up, the outcome is unknown: %w", err)
		}
	}
}

// try makes one attempt. It reports whether to retry, and how long the server
// asked the client to wait first.
func try(ctx context.Context, url, key, order string) (again bool, wait time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(order))
	if err != nil {
		return false, 0, err
	}
	req.Header.Set("Authorization", "Bearer "+os.Getenv("SPOOLER_KEY"))
	req.Header.Set("Spooler-Dedup-String", key)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return true, 0, err // No response arrived, so retry. The key prevents a duplicate if the order was stored.
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(res.Body, 64<<10)) // The body only supplies details, so a read error is harmless.
	var problem struct{ Kind, Message string }
	_ = json.Unmarshal(body, &problem) // Ignore the error, because a proxy's error page is not JSON.
	err = fmt.Errorf("answered %s: %s", res.Status, problem.Message)
	seconds, _ := strconv.Atoi(res.Header.Get("Retry-After"))
	wait = time.Duration(seconds) * time.Second

	switch {
	case res.StatusCode == http.StatusCreated, res.StatusCode == http.StatusOK:
		return false, 0, nil // This attempt or an earlier one stored the order.
	case res.StatusCode == http.StatusInsufficientStorage:
		return false, 0, err // The spool or the node is full.
	case res.StatusCode >= 500, res.StatusCode == http.StatusTooManyRequests, problem.Kind == "dedup_in_flight":
		return true, wait, err
	default:
		return false, 0, err // A retry would be rejected too.
	}
}
