package kafka

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// These are the bytes that a decoded record and a header need apart from their contents.
var (
	recordOverhead = int64(reflect.TypeFor[kgo.Record]().Size() + reflect.TypeFor[*kgo.Record]().Size())
	headerOverhead = int64(reflect.TypeFor[kgo.RecordHeader]().Size())
)

// held is the next records of a partition, with their charge in [memory.records].
type held struct {
	records []*kgo.Record
	bytes   int64
	slow    bool // the records go through steps one at a time
}

// within returns the leading records that fit an allowance, but at least the given number. If some do not fit,
// it returns copies, because a record keeps its whole batch in memory.
func (h held) within(allowance int64, least int) held {
	if h.bytes <= allowance {
		return h
	}
	kept := held{slow: h.slow}
	for n, record := range h.records {
		size := sizeOf(record)
		if n >= least && kept.bytes+size > allowance {
			break
		}
		kept.records, kept.bytes = append(kept.records, detach(record)), kept.bytes+size
	}
	return kept
}

// shrink drops the records beyond the partition's allowance, but keeps at least the given number. Dropped
// records are fetched again.
func (h *held) shrink(i *ingress, least int) {
	h.replace(i, h.within(i.memory.allowance(h.bytes), least))
}

func (h *held) drop(i *ingress) { h.replace(i, held{}) }

func (h *held) replace(i *ingress, kept held) {
	if h.slow {
		i.holdSlowly(kept.bytes - h.bytes)
	}
	i.memory.records.resize(h.bytes, kept.bytes)
	*h = kept
}

// holdSlowly changes the number of bytes that the channel's steps hold.
func (i *ingress) holdSlowly(bytes int64) {
	i.holding.Add(bytes)
	i.memory.records.slow.Add(bytes)
}

// sizeOf returns the memory that records need if they share none.
func sizeOf(records ...*kgo.Record) (size int64) {
	for _, r := range records {
		size += recordOverhead + int64(len(r.Key)+len(r.Value))
		for _, h := range r.Headers {
			size += headerOverhead + int64(len(h.Key)+len(h.Value))
		}
	}
	return size
}

// detach returns a copy of a record that does not refer to its batch.
func detach(r *kgo.Record) *kgo.Record {
	c := *r
	c.Key, c.Value, c.Headers = bytes.Clone(r.Key), bytes.Clone(r.Value), slices.Clone(r.Headers)
	for n := range c.Headers {
		c.Headers[n].Value = bytes.Clone(c.Headers[n].Value)
	}
	return &c
}
