package store

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/race"
	"choir.example/node/internal/nodetest"
)

// A copy of the list of items would take 1.1 MB.
func TestWritesNeitherCopyNorIndexTheItems(t *testing.T) {
	e := largeEventTable(t, manyItems)
	post := func(prefix string, i int) {
		e.post(fmt.Sprintf(`{"session":"s","item":"%s%d"}`, prefix, i))
	}
	writes := map[string]func(i int){
		"a known item": func(i int) { post("p", i) },
		"a new item":   func(i int) { post("new", i) },
		"a new item after a rejected one": func(i int) {
			const batch = `{"session":"s","item":"bad"}` + "\n" + `{"session":"s","at":"never"}`
			if _, err := e.tryPost(batch, ""); err == nil {
				t.Error("an invalid event was stored")
			}
			post("after", i)
		},
		"a lookup for feedback": func(int) {
			g := e.NewGrowth(e.Schema())
			for n := range 20 {
				must(t, g.Set(make(schemas.Row, g.Schema().Values()), "item", fmt.Sprint("p", n)))
			}
		},
	}
	post("first", 0)
	for name, write := range writes {
		// Under the race detector, sync.Pool drops its buffers at random.
		if n := allocatedBy(write); n > 500<<10 && !race.Enabled {
			t.Errorf("%s allocates %d bytes", name, n)
		}
	}
	if done := e.file(eventsFrom(manyItems-2000, 3000)); done.Added != 1000 ||
		done.Unchanged != 2000 {
		t.Errorf("an overlapping file: %v", done)
	}
}

// allocatedBy returns the median number of bytes that a call allocates.
func allocatedBy(f func(i int)) uint64 {
	var all []uint64
	for i := range 7 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f(i)
		runtime.ReadMemStats(&after)
		all = append(all, after.TotalAlloc-before.TotalAlloc)
	}
	slices.Sort(all)
	return all[len(all)/2]
}

func TestConcurrentPostsKeepTheirNewItems(t *testing.T) {
	e := newEventTable(t, eventSchema())
	var want []string
	var clients sync.WaitGroup
	for client := range 4 {
		var items []string
		for i := range 20 {
			items = append(items, fmt.Sprintf("<%d>", i), fmt.Sprintf("<%d-%d>", client, i))
		}
		want = append(want, items...)
		clients.Go(func() {
			for _, item := range items {
				if _, err := e.tryPost(`{"session":"s","item":"`+item+`"}`, ""); err != nil {
					t.Error(err)
				}
				_, err := e.tryPost(`{"session":"s","item":"rejected","at":"never"}`, "")
				if err == nil {
					t.Error("an invalid event was stored")
				}
			}
		})
	}
	clients.Wait()
	e.restart()
	stored, _ := e.read()
	got := strings.Fields(strings.ReplaceAll(stored, "><", "> <"))
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("stored %v, want %v", got, want)
	}
	if n := len(e.Schema().LabelColumn().Categories); n != 3+20+4*20 {
		t.Errorf("the table lists %d items", n)
	}
}

func TestItemsBeyondAJobsListAreErasedAndRestored(t *testing.T) {
	f := newForgetful(t)
	const last = "1770100000,x,ann,view,hers,\n1770100001,y,bob,view,his,\n"
	s, _ := f.shop(eventSchema(), eventsFrom(0, manyItems)+last)
	lock, unlock := nodetest.LockPair(t)
	var saved bytes.Buffer
	f.ok(f.Backup(t.Context(), "", &saved, lock))
	shared, err := s.SchemaToShare()
	f.ok(err)
	if got := shared.LabelColumn().Categories; !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("the table shares %d items", len(got))
	}
	check := func(s *Store) {
		t.Helper()
		items := schemas.WithoutPlaceholders(s.Schema().LabelColumn().Categories)
		if len(items) != 3+manyItems+1 || items[len(items)-1] != "his" {
			t.Errorf("the table has %d items, ending in %q", len(items), items[len(items)-2:])
		}
	}
	f.erase("ann")
	f.restart()
	check(f.Main())
	_, err = f.Drop("s")
	f.ok(err)
	_, err = f.Restore(t.Context(), "", &saved, unlock)
	f.ok(err)
	check(f.named("s"))
}
