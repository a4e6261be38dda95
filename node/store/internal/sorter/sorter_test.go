package sorter

import (
	"math/rand/v2"
	"os"
	"slices"
	"testing"
)

func TestSortsLikeMemoryAndLeavesNoFile(t *testing.T) {
	for _, n := range []int{0, 1, 512, 513, 1024, 5000} {
		dir, chance := t.TempDir(), rand.New(rand.NewPCG(1, uint64(n)))
		s := &Sorter{dir: dir, run: 2 * pageRecords}
		defer s.Close()
		var want []Record
		for i := range uint64(n) {
			want = append(want, Record{chance.Uint64N(100), chance.Uint64(), i, 3 * i, ^i})
			if err := s.Add(want[i]); err != nil {
				t.Fatal(err)
			}
		}
		slices.SortFunc(want, func(a, b Record) int { return slices.Compare(a[:], b[:]) })
		for range 2 {
			var got []Record
			err := s.Each(func(r *Record) error { got = append(got, *r); return nil })
			if err != nil || !slices.Equal(got, want) || s.Len() != n || len(s.held) > s.run {
				t.Fatalf("%d records: got %d, or another order: %v", n, len(got), err)
			}
		}
		if files, _ := os.ReadDir(dir); len(files) > 0 {
			t.Errorf("%d records leave %v", n, files)
		}
	}
}
