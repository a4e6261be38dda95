package jobfile

import "testing"

// The job and its pending update were both stored without keys.
func TestAFileRepeatsOrWithdrawsAnUpdateWithoutKeys(t *testing.T) {
	for _, c := range []struct{ present, pending, file, want string }{
		{"max_attempts: 7", "", "", ""},
		{"max_attempts: 7\nseed: 1", "seed: 2", "seed: 2", "seed: 2"},
		{boosted + "duration: 1m", "", "", ""},
		{"max_attempts: 7", "", "max_attempts: 7", "max_attempts: 7"},
		{"", "seed: 2", "seed: 2", "seed: 2"},
		{"", "seed: 2", "", ""},
		{"max_attempts: 7", "seed: 2", "seed: 3", "max_attempts: 7\nseed: 3"},
	} {
		before, _, _ := submitted(t, c.present, current)
		pending, _, _ := submitted(t, c.pending, current)
		want, _, _ := submitted(t, c.want, current)
		present := statusOf(before)
		present.Keys = nil
		present.PendingSpec = statusOf(pending).Spec
		for range 2 {
			got, _ := updated(t, present, jobFile(t, c.file), current)
			if differ := changedKeys(t, want.Spec, got.Spec); differ != "" || !got.FitDuration {
				t.Errorf("%+v: %q differ; flexible duration: %v", c, differ, got.FitDuration)
			}
			present.PendingKeys = got.Keys
		}
	}
}

func TestAKeyCanBeRemovedFromAPendingUpdate(t *testing.T) {
	before, _, _ := submitted(t, "", current)
	pending, _, _ := submitted(t, "seed: 2\nmax_attempts: 7", current)
	present := statusOf(before)
	present.PendingSpec = statusOf(pending).Spec
	present.PendingKeys = pending.Keys
	got, _ := updated(t, present, jobFile(t, "seed: 2"), current)
	if changed := changedKeys(t, before.Spec, got.Spec); changed != "seed" {
		t.Errorf("changed %s", changed)
	}
}
