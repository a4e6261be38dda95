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
	"choir.example/node/internal/nodetest"
)

// A copy of the list of items would take 1.1 MB, and an index of it more.
func TestPostsNeitherCopyNorIndexTheItems(t *testing.T) {
	allocated := func(e *eventTable, prefix string) uint64 {
		const posts = 10
		post := func(i int) { e.post(fmt.Sprintf(`{"session":"s","item":"%s%d"}`, prefix, i)) }
		post(0)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := range posts {
			post(1 + i)
		}
		runtime.ReadMemStats(&after)
		return (after.TotalAlloc - before.TotalAlloc) / posts
	}
	e := largeEventTable(t, manyItems)
	for _, prefix := range []string{"p", "new"} {
		if n := allocated(e, prefix); n > 1<<20 {
			t.Errorf("an event with an item like %s1 allocates %d bytes", prefix, n)
		}
	}
	if done := e.file(eventsFrom(manyItems-2000, 3000)); done.Added != 1000 ||
		done.Unchanged != 2000 {
		t.Errorf("an overlapping file: %v", done)
	}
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
