package erasure

import (
	"fmt"
	"testing"
	"time"

	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// The customer's rows arrived at noon. The update of round 1 was sent before that, and that of
// round 2 afterwards. The times of other rounds are unknown.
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
	// Releases 5 and 6 may be copies, and the coordinators still keep the rounds that produced
	// releases 1 and 2.
	jobs := []*choirv1.LearntJob{{Job: "before", Lessons: all[0].Lessons},
		{Job: "after", Lessons: all[1].Lessons}}
	AddAffectedModels(o, &choirv1.LearntReply{Releases: all[:4], Doubtful: all[3:], Jobs: jobs}, sent)
	got := fmt.Sprint(o.Releases, o.UncertainReleases, o.Jobs)
	if got != "[{m 2} {m 4}] [{m 6}] [after]" {
		t.Errorf("releases, doubtful ones and jobs: %s", got)
	}
}
