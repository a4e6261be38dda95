package store

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// largeEventTable returns an event log with 50,000 items.
func largeEventTable(t testing.TB, events int) *eventTable {
	e := newEventTable(t, eventSchema())
	e.file(eventsFrom(0, events))
	return e
}

func eventsFrom(first, n int) string {
	var text strings.Builder
	text.WriteString(eventHeader)
	for i := first; i < first+n; i++ {
		fmt.Fprintf(&text, "%d,s%d,,view,p%d,\n", 1_770_000_000+i, i/8, i%50_000)
	}
	return text.String()
}

func BenchmarkPostEvent(b *testing.B) {
	e := largeEventTable(b, 1_000_000)
	for _, prefix := range []string{"p", "new"} {
		n := 0
		b.Run(prefix, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				n++
				e.post(fmt.Sprintf(`{"session":"s","kind":"view","item":"%s%d"}`, prefix, n*997%50_000))
			}
		})
	}
	b.Run("import of 1%", func(b *testing.B) {
		for first := 995_000; b.Loop(); first += 5000 {
			e.file(eventsFrom(first, 10_000))
		}
	})
}

// An index of the items would take about 2 MB.
func TestPostedEventDoesNotIndexTheItems(t *testing.T) {
	e := largeEventTable(t, 50_000)
	const posts, view = 10, `{"session":"s","item":"p49999"}`
	e.post(view)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range posts {
		e.post(view)
	}
	runtime.ReadMemStats(&after)
	if bytes := (after.TotalAlloc - before.TotalAlloc) / posts; bytes > 1<<20 {
		t.Errorf("one event allocates %d bytes", bytes)
	}
	if done := e.file(eventsFrom(48_000, 3000)); done.Added != 1000 || done.Unchanged != 2000 {
		t.Errorf("an overlapping file: %v", done)
	}
}
