package goprogram

import (
	"bytes"
	"encoding/json"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/backlog"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

func expect(t *testing.T, what string, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s gives %.12q, want %.12q", what, got, want)
	}
}

func sorted(texts []string) []string { return slices.Sorted(slices.Values(texts)) }

func read(backup []byte) *fsm.Machine { return must(snapshot.Read(bytes.NewReader(backup))) }

func load(p *fsm.Placed) string { return must(new(fsm.PlaceReader).Read(p)) }

func spill(t *testing.T, m *fsm.Machine) {
	store := must(backlog.Open(t.TempDir(), 1))
	t.Cleanup(store.Close)
	check(store.Relieve(m))
}

// shelve moves all payloads to places of the program.
func shelve(t *testing.T, m *fsm.Machine) {
	image := m.Image()
	runs := slices.Collect(image.Oldest())
	for run := range image.Placed() {
		check(image.Load(&run, new(fsm.PlaceReader)))
		runs = append(runs, run)
	}
	var texts []string
	for _, run := range runs {
		texts = append(texts, run.Texts...)
		place := strings.NewReader("head" + strings.Join(run.Texts, ""))
		m.Move(run, place, 4)
		if there := slices.Collect(m.Image().StoredIn(place)); len(there) != len(run.Texts) || there[0].In != place {
			t.Errorf("after a move of %d texts, their place has %v", len(run.Texts), there)
		}
	}
	expect(t, "Run.Texts", sorted(texts), sorted(stored))
}

// expectDeliveries receives all messages.
func expectDeliveries(t *testing.T, what string, m *fsm.Machine) {
	t.Helper()
	var texts []string
	for _, queue := range []string{"left", "right"} {
		c := fsm.Command{Op: fsm.OpReceiveMany, Spool: fsm.DefaultSpool, Queue: queue, Count: 10, MaxBytes: 1 << 20}
		r := m.Apply(m.AppliedIndex()+1, fsm.Batch{Commands: []fsm.Command{c}})[0]
		check(r.Load())
		for _, d := range r.Deliveries {
			texts = append(texts, d.Payload)
		}
	}
	expect(t, what, texts, stored)
}

func expectCopy(t *testing.T, what string, image *fsm.Image, change func(*fsm.MessageRecord)) {
	t.Helper()
	b := fsm.NewBuilder(image.Header())
	check(b.AddSpool(slices.Collect(image.Spools())[0]))
	for q := range image.Queues() {
		check(b.AddQueue(q.Record()))
		for r := range q.Messages() {
			change(&r)
			check(b.AddMessage(r))
		}
	}
	check(b.AddTopic(slices.Collect(image.Topics())[0].Record()))
	if m, err := b.Finish(); err != nil {
		t.Errorf("%s: %v", what, err)
	} else {
		expectDeliveries(t, what, m)
	}
}

func placedAlone(text string) *fsm.Placed {
	return &fsm.Placed{In: strings.NewReader(text), Bytes: uint32(len(text)), Sum: crc32.Checksum([]byte(text), crc32.MakeTable(crc32.Castagnoli))}
}

// shelves names each place by a run of letters as long as its index.
type shelves []fsm.Place

func (s *shelves) Name(p fsm.Place) string {
	*s = append(*s, p.(*strings.Reader))
	return strings.Repeat("s", len(*s))
}

func (s *shelves) Place(name string) (fsm.Place, error) { return (*s)[len(name)-1], nil }

func testSnapshot(t *testing.T, backup []byte) {
	image := read(backup).Image()
	expectCopy(t, "unchanged records", image, func(*fsm.MessageRecord) {})
	expectCopy(t, "moved records", image, func(r *fsm.MessageRecord) { r.Payload, r.Placed = "", placedAlone(r.Payload) })
	expectCopy(t, "records from JSON", image, func(r *fsm.MessageRecord) {
		encoded := must(json.Marshal(r))
		*r = fsm.MessageRecord{}
		check(json.Unmarshal(encoded, r))
	})

	var texts []string
	var relocated, inlined bytes.Buffer
	places := new(shelves)
	check(snapshot.Relocate(&relocated, bytes.NewReader(backup), places, func(_ uint64, r *fsm.MessageRecord) error {
		texts, r.Payload, r.Placed = append(texts, r.Payload), "", placedAlone(r.Payload)
		return nil
	}))
	expect(t, "Relocate", texts, stored)
	check(snapshot.Inline(&inlined, &relocated, places))
	expectDeliveries(t, "a relocated snapshot", read(inlined.Bytes()))

	lost, intact := read(backup), read(backup)
	for run := range lost.Image().Oldest() {
		lost.Move(run, strings.NewReader(""), 0)
	}
	var salvaged bytes.Buffer
	check(snapshot.WriteSalvaging(&salvaged, lost.Image(), func(s fsm.Stored, _ error) (string, error) {
		text, _, _ := intact.Payload(&s)
		if _, queue := intact.QueueOf(s.ID); queue == "" || !slices.Contains(sent, text) {
			t.Errorf("the salvage callback is asked for %s, which is %.12q", s.ID, text)
		}
		return text, nil
	}))
	expectDeliveries(t, "a salvaged snapshot", read(salvaged.Bytes()))
}

func testPlaced(t *testing.T, m *fsm.Machine, backup []byte) {
	image, inMemory := m.Image(), read(backup)
	all := slices.Collect(image.Stored())
	for name, get := range map[string]func(*fsm.Stored) string{
		"Read":  func(s *fsm.Stored) string { return load(&s.Placed) },
		"Check": func(s *fsm.Stored) string { return string(must(new(fsm.PlaceReader).Check(&s.Placed))) },
		"ReadAt": func(s *fsm.Stored) string {
			b := make([]byte, s.Bytes)
			if must(s.In.ReadAt(b, s.At)); !s.Matches(b) || s.Matches(bytes.ToUpper(b)) {
				t.Errorf("Matches misjudges a copy of message %s", s.ID)
			}
			return string(b)
		},
		"Payload":           func(s *fsm.Stored) string { _, p, _ := m.Payload(s); return load(p) },
		"Payload in memory": func(s *fsm.Stored) string { text, _, _ := inMemory.Payload(s); return text },
	} {
		var texts []string
		for _, s := range all {
			texts = append(texts, get(&s))
		}
		expect(t, name, texts, stored)
	}

	var between, stepped []fsm.Stored
	for s := range image.StoredBetween(0, math.MaxInt64) {
		between = append(between, s)
	}
	for next := m.NextStored(nil, fsm.MessageID{}); len(next) > 0; {
		last := next[len(next)-1].ID
		stepped, next = append(stepped, next...), m.NextStored(nil, fsm.MessageID{Queue: last.Queue, Message: last.Message + 1})
	}
	if !slices.Equal(between, all) || !slices.Equal(stepped, all) {
		t.Errorf("Stored lists %v, StoredBetween %v, and NextStored %v", all, between, stepped)
	}

	expectCopy(t, "unchanged records", image, func(*fsm.MessageRecord) {})
	expectCopy(t, "loaded records", image, func(r *fsm.MessageRecord) { r.Payload, r.Placed = load(r.Placed), nil })
	var again bytes.Buffer
	if check(snapshot.Write(&again, image)); !bytes.Equal(again.Bytes(), backup) {
		t.Error("moving the payloads has changed the backup")
	}
	expectDeliveries(t, "a receive", m)
	for _, s := range all {
		m.Drop(s.ID)
	}
	if left := m.PayloadSizes(); left != (fsm.PayloadSizes{}) {
		t.Errorf("dropping every stored message leaves %+v", left)
	}
}
