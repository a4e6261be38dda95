package store

import (
	"fmt"
	"strings"
	"testing"
)

// manyItems is more than a job can list.
const manyItems = 70_000

// largeEventTable returns an event log with up to manyItems items.
func largeEventTable(t testing.TB, events int) *eventTable {
	e := newEventTable(t, eventSchema())
	e.file(eventsFrom(0, events))
	return e
}

func eventsFrom(first, n int) string {
	var text strings.Builder
	text.WriteString(eventHeader)
	for i := first; i < first+n; i++ {
		fmt.Fprintf(&text, "%d,s%d,,view,p%d,\n", 1_770_000_000+i, i/8, i%manyItems)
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
				e.post(fmt.Sprintf(`{"session":"s","kind":"view","item":"%s%d"}`, prefix, n*997%manyItems))
			}
		})
	}
	b.Run("import of 1%", func(b *testing.B) {
		for first := 995_000; b.Loop(); first += 5000 {
			e.file(eventsFrom(first, 10_000))
		}
	})
}
