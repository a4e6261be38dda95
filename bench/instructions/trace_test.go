package main

import (
	"slices"
	"strings"
	"testing"
)

const listing = `----------------
IN: main.work
0x00001000:  d1000421  sub x1, x1, #1
0x00001004:  d1000421  sub x1, x1, #1
0x00001008:  b5ffffc1  cbnz x1, #0x1000

`

func executed(thread, function string) string {
	return "Trace " + thread + ": 0x7f00 [00/0000000000001000/01/00] " + function + "\n"
}

// Instructions are counted only on the marked thread, between the start and end marks, and outside
// the Go scheduler.
func TestCount(t *testing.T) {
	work, begin, end := executed("0", "main.work"), executed("0", "main.beginCount"),
		executed("0", "main.endCount")
	preemption := executed("0", "runtime.morestack.abi0") + executed("0", "runtime.schedule") +
		executed("0", "gogo")
	log := listing + work + begin + work + executed("1", "main.work") + preemption + work + end +
		work + listing + begin + work + end
	if got, err := count(strings.NewReader(log)); err != nil || !slices.Equal(got, []int{6, 3}) {
		t.Errorf("counts are %v, %v; want 6 and 3", got, err)
	}
	if _, err := count(strings.NewReader(begin + work + end)); err == nil {
		t.Error("a block without a listing was counted")
	}
}
