package fsm

import (
	"errors"
	"testing"
)

func TestUnknownOpError(t *testing.T) {
	_, err := DecodeCommands([]byte{1, byte(LastOp) + 1})
	if unknown, ok := errors.AsType[UnknownOpError](err); !ok || unknown.Op != LastOp+1 {
		t.Errorf("%v does not name the command", err)
	}
	if errors.As(LaterError{"a field"}, new(UnknownOpError)) {
		t.Error("an unknown field counts as an unknown command")
	}
}
