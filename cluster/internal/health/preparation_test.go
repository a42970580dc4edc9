package health

import (
	"testing"
	"time"
)

func TestPreparationIsOverdueFromItsFirstReportUntilALeaderServes(t *testing.T) {
	var p Preparation
	begun := time.Now()
	late := begun.Add(Patience + time.Second)
	if p.Overdue(late, 0) || p.EverEnded() {
		t.Error("there is a verdict without a report")
	}
	p.Observe(begun, false)
	p.Observe(late, false)
	if p.Overdue(begun.Add(Patience), 0) || !p.Overdue(late, 0) || p.EverEnded() {
		t.Error("the time does not count from the first report")
	}
	if p.Overdue(late, time.Second) {
		t.Error("slow hardware gets no more time")
	}
	p.Observe(late, true)
	p.Observe(late, false)
	if p.Overdue(late.Add(Patience), 0) || !p.EverEnded() {
		t.Error("the next leader does not get the full time")
	}
}
