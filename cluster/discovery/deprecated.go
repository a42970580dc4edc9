package discovery

// Discovery returns the service for one more node.
//
// Deprecated: Use [Hub.Service].
func (h *Hub) Discovery() Service { return h.Service() }

// Deprecated: Only nodes of an earlier release announce these phases, and they have no effect on this one.
const (
	Alone   Phase = 2
	Elected Phase = 3
	Serving Phase = 4
)
