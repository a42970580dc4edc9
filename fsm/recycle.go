package fsm

import "sync"

// spareDeliveries holds empty lists of deliveries. Every node builds such a list for each receive,
// but only the node that responds keeps it.
var spareDeliveries = sync.Pool{New: func() any { return new([]Delivery) }}

// newDeliveries returns an empty list with capacity for n deliveries.
func newDeliveries(n int) []Delivery {
	if all := *spareDeliveries.Get().(*[]Delivery); cap(all) >= n && cap(all) <= 2*n {
		return all
	}
	return make([]Delivery, 0, n)
}

// Recycle removes the result's deliveries, and lets a later receive reuse their memory. No copy of
// the result may be used afterwards.
func (r *Result) Recycle() {
	if all := r.Deliveries; len(all) > 1 {
		clear(all)
		spareDeliveries.Put(new(all[:0]))
	}
	r.Deliveries = nil
}
