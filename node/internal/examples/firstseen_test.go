package examples

import (
	"testing"

	"choir.example/node/store"
)

func TestFirstSeenAfterSelectsEachRowOnce(t *testing.T) {
	inYear2027(t, func(t *testing.T) {
		d, mark := newDiary(t, keyColumn), int64(0)
		want := func(what string, rows ...int) {
			t.Helper()
			r := d.reader(newest(1), newest(1))
			r.Coarse()
			r.SetMinRows(store.Validation, 5)
			var err error
			mark, err = r.FirstSeenAfter(store.Validation, mark)
			check(t, err)
			wantLines(t, what, d.read(r, store.Validation), rows...)
		}
		d.add(0, numbers(0, 10))
		want("the first import", 4, 9)
		want("nothing new")
		d.add(1, numbers(0, 15))
		want("with replaced rows", 14)
		for _, i := range d.table.List() {
			_, err := d.table.Delete(i.ID)
			check(t, err)
		}
		d.add(0, numbers(0, 20))
		want("with deleted rows that return", 19)
	})
}
