package filter

import (
	"context"
	"slices"
)

// CannotRead reports whether the filter rejects a message only because its payload is not a JSON object. That is not so
// if the tenant alone decides.
func (f *Filter) CannotRead(m *Message) bool {
	if f.Empty() || f.on != OnPayload {
		return false
	}
	return f.root.admitsTenant(m) && !m.object(OnPayload).is(anObject) && !f.Match(m)
}

// admitsTenant reports whether a top-level object would match if all its conditions on the payload did.
func (o object) admitsTenant(m *Message) bool {
	for i := range o {
		switch member := &o[i]; {
		case member.selectsTenant() && o[i:i+1].mismatch(m, OnPayload) != nil:
			return false
		case member.alternatives != nil && !slices.ContainsFunc(member.alternatives, func(o object) bool { return o.admitsTenant(m) }):
			return false
		}
	}
	return true
}

type strictKey struct{}

// Strictly returns a context whose publishes are refused if a filter cannot read them. In any other, that filter only
// does not match, as in Amazon SNS.
func Strictly(ctx context.Context) context.Context { return context.WithValue(ctx, strictKey{}, true) }

// IsStrict reports whether the context comes from [Strictly].
func IsStrict(ctx context.Context) bool { return ctx.Value(strictKey{}) != nil }
