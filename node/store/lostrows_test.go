package store

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
)

// However an import loses its last row, importing its file again restores the rows with their
// original first-seen day.
func TestSmallFileKeepsItsFirstDay(t *testing.T) {
	for name, lose := range map[string]func(f *forgetful) *forgetful{
		"block": func(f *forgetful) *forgetful {
			flipBlock(t, f.Main(), 0)
			f.repaired()
			return f
		},
		"directory": func(f *forgetful) *forgetful {
			must(t, f.Main().db().CorruptEntry(f.Main().db().State().Blocks[0]))
			f.restart()
			f.repaired()
			return f
		},
		"backup": func(f *forgetful) *forgetful {
			flipBlock(t, f.Main(), 0)
			lock, unlock := nodetest.LockPair(t)
			var backup bytes.Buffer
			f.ok(f.BackupSound(t.Context(), "", &backup, lock, func(Loss) {}))
			elsewhere := newForgetful(t)
			_, err := elsewhere.Restore(t.Context(), "", &backup, unlock)
			f.ok(err)
			return elsewhere
		},
	} {
		f, file := newForgetful(t), ordersFrom(0, 100)
		importOrders(t, f.orders(), file, Source{})
		before := ordersIn(t, f.Main())
		f = lose(f)
		f.now = f.now.Add(180 * oneDay)
		f.restart()
		t.Run(name, func(t *testing.T) {
			wantAmong(t, f.Main(), before, 100)
			wantImported(t, importOrders(t, f.Main(), file, Source{}), 100, 0, 0)
			wantAmong(t, f.Main(), before, 0)
		})
	}
}

// One customer is erased before the import, one before the damage, and one after the damage. The
// last erasure removes the import's last remaining row.
func TestRefilledRowsKeepTheirSplit(t *testing.T) {
	f, file := newForgetful(t), ordersFrom(0, engine.MaxBlockRows+22)
	s := f.orders(orderOwner)
	f.erase("c1")
	importOrders(t, s, file, Source{})
	f.erase("c2")
	before, last := ordersIn(t, s), fmt.Sprint("c", (engine.MaxBlockRows+21)%50)
	flipBlock(t, s, 0)
	if all := f.repaired(); all[0].Rows != 1 {
		t.Fatalf("%+v", all)
	}
	f.erase(last)
	f.now = f.now.Add(9 * oneDay)
	importOrders(t, s, file, Source{})
	wantAmong(t, s, before, 21)
}

func TestResentBatchBringsLostRowsBack(t *testing.T) {
	for name, key := range map[string][]schemas.Column{"plain": nil, "keyed": {orderKey}} {
		t.Run(name, func(t *testing.T) {
			f := newForgetful(t)
			s := f.orders(append(key, orderOwner)...)
			send := func(file, token string) Appended {
				got, err := s.Append(t.Context(), strings.NewReader(file), Source{}, token)
				must(t, err)
				return got
			}
			batches := []string{ordersFrom(0, 1000), ordersFrom(1000, 1100), ordersFrom(1100, 1200)}
			for i, file := range batches {
				send(file, fmt.Sprint(i))
			}
			if key != nil { // repeating an earlier batch must not undo this replacement
				send(orderLines([]int{1099}, func(int) int { return 7 }), "later")
			}
			f.erase("c2")
			before := ordersIn(t, s)
			flipBlock(t, s, 0)
			f.repaired()
			f.now = f.now.Add(3 * oneDay)
			for _, added := range [][]int{{980, 23, 0}, {0, 0, 0}} {
				for i, file := range batches {
					if got := send(file, fmt.Sprint(i)); got.Added != added[i] ||
						got.Already != (added[i] == 0) {
						t.Errorf("batch %d: %d rows added, already: %v", i, got.Added, got.Already)
					}
				}
				wantAmong(t, s, before, 0)
			}
		})
	}
}
