package journal

import (
	"slices"
	"testing"
)

func TestReaderGetsEveryChangeOrIsTold(t *testing.T) {
	var j Journal
	var p Position
	if _, complete := j.Read(&p); complete {
		t.Error("a new reader is up to date")
	}
	for _, n := range []int32{0, 3, kept, kept, kept, 2*kept + 1, 1} {
		var want []int32
		for id := range n {
			j.Add(id)
			want = append(want, id)
		}
		got, complete := j.Read(&p)
		if complete != (n <= kept) || complete && !slices.Equal(got, want) {
			t.Errorf("of %d changes, read %d; complete: %t", n, len(got), complete)
		}
	}
}
