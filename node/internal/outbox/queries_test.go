package outbox

import (
	"testing"
	"time"
)

func TestPollsForgetOldQueries(t *testing.T) {
	now := time.Now()
	j := &Journal{sent: []Sent{{Job: "job", Kind: "train", Time: now.Add(-48 * time.Hour)},
		{Job: "old", Kind: KindQuery, Time: now.Add(-24 * time.Hour)},
		{Job: "new", Kind: KindQuery, Time: now.Add(-time.Minute)}}}
	got := j.Queries().Expire(j.Finished(time.Time{}), now)
	if len(got) != 2 || got[0].Job != "job" || got[1].Job != "new" {
		t.Errorf("polls name %v", got)
	}
}
