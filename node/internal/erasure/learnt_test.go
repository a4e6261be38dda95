package erasure

import (
	"fmt"
	"testing"
	"time"

	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// The customer came at noon. Round 1 was sent before that, round 2 after; others are forgotten.
func TestReleasesThatLearnt(t *testing.T) {
	t.Parallel()
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	tonight, lastNight := noon.Add(12*time.Hour).UnixMilli(), noon.Add(-12*time.Hour).UnixMilli()
	o := &store.Owned{Tables: []store.OwnedRows{{Name: "sales", Since: noon}, {Name: "held"}}}
	sent := func(_ string, round uint64) (time.Time, bool) {
		return noon.Add(time.Duration(2*int(round)-3) * time.Hour), round <= 2
	}
	var all []*choirv1.LearntRelease
	for i, l := range []*choirv1.Lesson{
		{Table: "sales", Round: 1, EndMs: tonight},
		{Table: "sales", Round: 2, EndMs: tonight},
		{Table: "held", Round: 2, EndMs: tonight},
		{Round: 2, EndMs: tonight},
		{Table: "sales", Round: 7, EndMs: lastNight},
		{Table: "sales", Round: 7, EndMs: tonight},
	} {
		all = append(all, &choirv1.LearntRelease{Model: "m", Version: uint64(i + 1),
			Lessons: []*choirv1.Lesson{l}})
	}
	if got := fmt.Sprint(ReleasesThatLearnt(o, all, sent)); got != "[{m 2} {m 4} {m 6}]" {
		t.Errorf("releases %s", got)
	}
}
