// Command producer is the producer of the tests of "spoolraft faults test". It follows the rules for
// idempotent sends, except for the one mistake that its argument names.
package main

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

var (
	timeout  = flag.Duration("timeout", 20*time.Second, "the limit of one attempt")
	batch    = flag.Bool("batch", false, "send each line as a batch, whose response has a body")
	wrap     = flag.Bool("wrap", false, "put each line into JSON")
	zip      = flag.Bool("gzip", false, "compress each line")
	echo     = flag.Bool("echo", false, "log each attempt")
	together = flag.Bool("together", false, "send all lines in one batch")
	sentOne  bool
	nodes    = strings.Split(os.Getenv("SPOOLER_API"), ",")
	node     int
)

func makes(mistake string) bool { return flag.Arg(0) == mistake }

func main() {
	log.SetFlags(0)
	flag.Parse()
	if makes("no-timeout") {
		*timeout = 0
	}
	if *together {
		sendTogether()
		return
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		send(lines.Text())
		sentOne = true
	}
}

// sendTogether repeats one batch until all its items are stored.
func sendTogether() {
	var items []map[string]string
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		items = append(items, map[string]string{"payload": lines.Text(), "dedupString": lines.Text()})
	}
	body, _ := json.Marshal(map[string]any{"items": items})
	for {
		req, _ := http.NewRequest(http.MethodPost, cmp.Or(os.Getenv("SPOOLER_PUBLISH_URL"), os.Getenv("SPOOLER_SEND_URL"))+"-batch", bytes.NewReader(body))
		req.Header.Set("Authorization", "Bearer "+os.Getenv("SPOOLER_KEY"))
		res, err := http.DefaultClient.Do(req)
		var outcome struct{ Items []struct{ Status int } }
		if err != nil || json.NewDecoder(res.Body).Decode(&outcome) != nil || len(outcome.Items) == 0 {
			log.Fatal("the batch failed")
		}
		res.Body.Close()
		if makes("checks-first-item") {
			outcome.Items = outcome.Items[:1]
		}
		if !slices.ContainsFunc(outcome.Items, func(item struct{ Status int }) bool { return item.Status/100 != 2 }) {
			return
		}
	}
}

func send(line string) {
	key := line
	switch {
	case makes("no-key"):
		key = ""
	case makes("one-key"):
		key = "customer"
	case makes("changes-payload"):
		line = strings.ToUpper(line)
	}
	if *wrap {
		line = fmt.Sprintf(`{"order":%q}`, line)
	}
	if *zip {
		var packed strings.Builder
		w := gzip.NewWriter(&packed)
		w.Comment = rand.Text() // A time in the header also differs in each run.
		_, _ = io.WriteString(w, line)
		_ = w.Close()
		line = packed.String()
	}
	for attempt := 1; ; attempt++ {
		status, body, err := try(key, line)
		if *echo {
			log.Printf("attempt %d of %s: %d", attempt, line, status)
		}
		network, _ := errors.AsType[net.Error](err)
		timedOut := network != nil && network.Timeout()
		switch {
		case err == nil && status/100 == 2:
			return
		case makes("lost-connection-is-success") && err != nil && !timedOut,
			makes("4xx-is-final") && status/100 == 4,
			makes("gives-up-silently") && attempt == 3,
			makes("ignores-503") && status == 503:
			return
		case makes("gives-up") && attempt == 3:
			log.Fatal("giving up")
		case makes("logs-refusals") && status == http.StatusInsufficientStorage:
			fmt.Println("refused:", line)
			return
		case makes("awaits-port-only-at-start") && sentOne && errors.Is(err, syscall.ECONNREFUSED):
			return
		case makes("hangs"):
			time.Sleep(time.Hour)
		case makes("parses-every-error") && err == nil && !json.Valid(body):
			log.Fatal("the response is not JSON")
		case makes("key-per-attempt"), makes("key-per-ten-attempts") && attempt%10 == 0, makes("error-means-not-stored") && status == 500, makes("cancelled-means-not-stored") && timedOut:
			key = rand.Text()
		}
		if !makes("gives-up") && !makes("awaits-port-only-at-start") {
			node = (node + 1) % len(nodes)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func try(key, line string) (status int, body []byte, err error) {
	url := nodes[node] + "/v1/spools/" + os.Getenv("SPOOLER_SPOOL") + "/queues/" + os.Getenv("SPOOLER_QUEUE") + "/send"
	if publish := os.Getenv("SPOOLER_PUBLISH_URL"); publish != "" {
		url = publish
	}
	if *batch {
		url, line, key = url+"-batch", fmt.Sprintf(`{"items":[{"payload":%q,"dedupString":%q}]}`, line, key), ""
	}
	req, err := http.NewRequest(http.MethodPost, url, strings.NewReader(line))
	if err != nil {
		log.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+os.Getenv("SPOOLER_KEY"))
	if key != "" {
		req.Header.Set("Spooler-Dedup-String", key)
	}
	res, err := (&http.Client{Timeout: *timeout}).Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer res.Body.Close()
	if body, err = io.ReadAll(res.Body); err != nil && makes("reads-body-outside-loop") {
		log.Fatal(err)
	}
	if *batch && err == nil && res.StatusCode == http.StatusOK && !makes("ignores-items") {
		var outcome struct{ Items [1]struct{ Status int } }
		err = json.Unmarshal(body, &outcome)
		return outcome.Items[0].Status, body, err
	}
	return res.StatusCode, body, err
}
