package seam

import (
	"context"
	"testing"
)

func TestHooksTravelInTheContext(t *testing.T) {
	if h := From(t.Context()); h != nil {
		t.Errorf("an ordinary context has the hooks %v", h)
	}
	hooks := new(Hooks)
	derived, cancel := context.WithCancel(With(t.Context(), hooks))
	defer cancel()
	if h := From(derived); h != hooks {
		t.Errorf("a derived context has the hooks %p, want %p", h, hooks)
	}
}
