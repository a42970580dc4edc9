package fsm

import (
	"math/bits"
	"testing"
)

func TestOptionTable(t *testing.T) {
	if options := bits.Len64(allOptions); len(optionTable) != options {
		t.Errorf("optionTable has %d rows for %d options", len(optionTable), options)
	}
	for bit, row := range optionTable {
		switch {
		case row.option != 1<<bit:
			t.Errorf("row %d is not in the order of the bits", bit)
		case row.since < DeliveryOptions || row.since > LastVersion:
			t.Errorf("row %d has the log version %d", bit, row.since)
		case row.bundled && row.since > Bundles:
			t.Errorf("row %d cannot be bundled, because a bundle would hide its log version", bit)
		}
	}
}

func TestAnOptionWithoutARowPassesNoGate(t *testing.T) {
	for bit := len(optionTable); bit < 64; bit++ {
		forgotten := optionSet(1) << bit
		if (forgotten|optEnvelope).needs() <= LastVersion || forgotten&bundledOptions != 0 {
			t.Errorf("option %d is accepted", bit)
		}
	}
}
