package secagg

import (
	"bytes"
	"runtime"
	"slices"
	"testing"
)

func TestSumsMergeInAnyOrderAndKeepTheirArguments(t *testing.T) {
	r := newRound(t, 4, usual)
	r.share(r.all()).mask(r.all())
	want := r.sum(r.all()).Encode(nil)
	stored := r.sum(setOf(1, 3)).Encode(nil)
	before := bytes.Clone(stored)
	merged := must(DecodeSum(stored))
	ok(t, merged.Add(r.sum(setOf(0, 2))))
	ok(t, merged.Add(&Sum{}))
	if !bytes.Equal(stored, before) || len(want) != small.Size() {
		t.Error("Add wrote into the decoded bytes, or Size is wrong")
	}
	other := newRound(t, 5, usual)
	foreign := other.share(other.all()).mask(setOf(4)).sum(setOf(4))
	if merged.Add(r.sum(setOf(2))) == nil || merged.Add(foreign) == nil ||
		r.sum(setOf(0)).Sub(r.sum(setOf(1))) == nil {
		t.Error("an input was counted twice, came from another group, or was never added")
	}
	if !bytes.Equal(merged.Encode(nil), want) || merged.Members() != r.all() {
		t.Error("the merged batches differ from the sum")
	}
	ok(t, merged.Sub(r.sum(setOf(2))))
	if !bytes.Equal(merged.Encode(nil), r.sum(setOf(0, 1, 3)).Encode(nil)) {
		t.Error("Sub did not undo Add")
	}
}

func TestMaskingAllocatesLittleButItsResult(t *testing.T) {
	r := newRound(t, 3, usual)
	r.layout = Layout{AES, []Section{{1 << 20, 31, true, false, false}}}
	r.share(r.all()).open(setOf(0))
	dst := make([]byte, 0, r.layout.Size())
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	must(r.nodes[0].Mask(dst, r.layout, func(_, _ int, _ []int64) error { return nil }))
	runtime.ReadMemStats(&after)
	if extra := after.TotalAlloc - before.TotalAlloc; extra > 200<<10 {
		t.Errorf("masking 4 MB allocated %d bytes more", extra)
	}
}

func TestStoredMessagesComeBack(t *testing.T) {
	groups := []Messages{{[]byte("a"), nil, []byte("bc")}, nil, {nil}}
	got := must(DecodeMessages(EncodeMessages(groups)))
	same := func(a, b Messages) bool { return slices.EqualFunc(a, b, bytes.Equal) }
	if !slices.EqualFunc(got, groups, same) || got[0].Senders() != setOf(0, 2) || got[1] != nil {
		t.Errorf("%q", got)
	}
}
