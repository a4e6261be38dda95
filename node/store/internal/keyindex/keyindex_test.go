package keyindex

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

type inMemory map[string][]byte

func (m inMemory) Get(room []byte, name string) ([]byte, error) {
	return append(room[:0], m[name]...), nil
}

func (m inMemory) Put(name string, b []byte) error { m[name] = b; return nil }
func (m inMemory) Remove(name string)              { delete(m, name) }

func opened(t *testing.T, values Values) *Index {
	t.Helper()
	x, err := Open(values, "keys")
	if err != nil {
		t.Fatal(err)
	}
	return x
}

func addAll(t *testing.T, x *Index, entries map[Key]Entry) {
	t.Helper()
	err := x.Add(len(entries), func(add func(Entry) error) (err error) {
		for _, key := range slices.SortedFunc(maps.Keys(entries), Key.compare) {
			err = errors.Join(err, add(entries[key]))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestIndexIsAMap(t *testing.T) {
	values, want, chance := inMemory{}, map[Key]Entry{}, rand.New(rand.NewPCG(1, 2))
	key := func(i int) Key { return Key{uint64(i/2) * 0x9e3779b97f4a7c15, uint32(i % 2)} }
	const keys = 12_000
	for _, n := range slices.Concat([]int{1, 5000}, slices.Repeat([]int{100, 3, 250}, 20)) {
		batch := map[Key]Entry{}
		for range n {
			k := key(chance.IntN(keys))
			batch[k] = Entry{k, chance.Uint64N(1 << 48), chance.Int64N(1<<48) - 1<<47}
		}
		addAll(t, opened(t, values), batch)
		maps.Copy(want, batch)
	}
	x, names := opened(t, values), 1
	for i := range keys {
		got, found, err := x.Find(key(i))
		if e, has := want[key(i)]; err != nil || found != has || got != e {
			t.Fatalf("key %d: %v, want %v: %v", i, got, e, err)
		}
	}
	for _, r := range x.runs {
		names += 1 + r.pages()
	}
	if len(x.runs) < 2 || len(x.runs) > 6 || len(values) != names {
		t.Errorf("%d runs in %d values, want a few in %d", len(x.runs), len(values), names)
	}
	delete(values, x.pageName(x.runs[len(x.runs)-1], 0))
	if _, _, err := opened(t, values).Find(Key{}); !errors.Is(err, ErrDamaged) {
		t.Errorf("without a page: %v", err)
	}
}

func TestMergesDropOldEntries(t *testing.T) {
	x, old, young := opened(t, inMemory{}), Key{High: 1}, Key{High: 2}
	addAll(t, x, map[Key]Entry{old: {old, 1, 10}, young: {young, 1, 20}})
	x.Since = 20
	addAll(t, x, map[Key]Entry{{}: {First: 30}})
	for key, want := range map[Key]bool{old: false, young: true, {}: true} {
		if _, found, err := x.Find(key); found != want || err != nil {
			t.Errorf("%v: found %v: %v", key, found, err)
		}
	}
}
