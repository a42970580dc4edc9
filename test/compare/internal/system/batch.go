package system

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
)

// This file has spoolraft's clients for batches. They use the binary format, which
// docs/reference/http-batches.md describes.
const (
	batchType      = "application/vnd.spoolraft.batch"
	batchVersion   = 1
	sendKind       = 1
	settlementKind = 2
	keyFlag        = 2
	groupFlag      = 32
	tenantFlag     = 64
	ackOperation   = 1
)

func (s *session) fill(queueURL string, q Queue) load.Client {
	var body, head []byte
	sent := 0
	return func(key string, payload []byte) error {
		body = startBatch(body, sendKind, q.Batch)
		for key, payload := range q.messages(key, payload) {
			head = append(binary.AppendUvarint(append(head[:0], keyFlag), uint64(len(key))), key...)
			if q.Ordered {
				head[0] |= groupFlag
				head = append(head, 1, 'g') // the length and the name of the only group
			}
			if q.Tenants > 0 {
				tenant := strconv.Itoa(sent % q.Tenants)
				head[0] |= tenantFlag
				head = append(append(head, byte(len(tenant))), tenant...)
			}
			sent++
			body = appendItem(body, head, payload)
		}
		return s.postBatch(queueURL+"/send-batch", body, q.Batch, 201)
	}
}

func (s *session) drain(queueURL, spoolURL string, q Queue) load.Client {
	return func(string, []byte) error {
		for left := q.Batch; left > 0; {
			count, err := s.consume(fmt.Sprint(queueURL, "/recv-batch?waitSeconds=5&max=", left), spoolURL, func([]byte) {})
			if err != nil {
				return err
			}
			if count == 0 {
				return fmt.Errorf("%d messages did not arrive", left)
			}
			left -= count
		}
		return nil
	}
}

// consume receives one batch, which may be empty, passes its payloads to handle, and acks its messages.
func (s *session) consume(receiveURL, spoolURL string, handle func(payload []byte)) (count int, err error) {
	err = s.do("POST", receiveURL, nil, 200, "Accept", batchType)
	if errors.Is(err, errStatus) && s.response.StatusCode() == 204 {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	deliveries, count := openBatch(s.response.Body())
	s.acks = startBatch(s.acks, settlementKind, count)
	for range count {
		delivery := deliveries.text()
		delivery.number() // the first half of the id
		delivery.number() // the second half
		delivery.number() // the retries
		delivery.number() // the lease's expiry
		s.acks = appendItem(s.acks, []byte{ackOperation}, delivery.text())
		handle(delivery)
	}
	return count, s.postBatch(spoolURL+"/settle-batch", s.acks, count, 204)
}

// postBatch sends a batch of count items, and checks the status of each.
func (s *session) postBatch(url string, body []byte, count, want int) error {
	if err := s.do("POST", url, body, 200, "Content-Type", batchType); err != nil {
		return err
	}
	outcomes, _ := openBatch(s.response.Body())
	for i := range count {
		outcome := outcomes.text()
		if status := outcome.number(); status != want {
			return fmt.Errorf("POST %s: item %d has status %d: %q", url, i, status, outcome)
		}
	}
	return nil
}

func startBatch(buffer []byte, kind byte, count int) []byte {
	return binary.AppendUvarint(append(buffer[:0], batchVersion, kind), uint64(count))
}

func appendItem(batch, head, rest []byte) []byte {
	return append(append(binary.AppendUvarint(batch, uint64(len(head)+len(rest))), head...), rest...)
}

// decoder holds the unread part of a batch or an item. Once the data is exhausted, its methods return
// empty values.
type decoder []byte

func openBatch(batch []byte) (items decoder, count int) {
	items = batch[min(2, len(batch)):]
	count = items.number()
	return items, count
}

func (d *decoder) number() int {
	value, size := binary.Uvarint(*d)
	*d = (*d)[max(size, 0):]
	return int(value)
}

func (d *decoder) text() (text decoder) {
	size := d.number()
	size = min(size, len(*d))
	text, *d = (*d)[:size], (*d)[size:]
	return text
}
