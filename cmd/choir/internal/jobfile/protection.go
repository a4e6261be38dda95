package jobfile

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/job"
	"choir.example/internal/usererr"
)

// Removing a key from a job file never weakens the job's protection. The coordinators refuse lower
// values of hide_among, colluders, minimum_cohort and leaf_rows by name, and keepUpdates keeps
// the masks. This file covers the rest.

// checkRemovedProtection refuses an update from `stored` to `next` that changes differential
// privacy or ends clipping because the file omits a key. The previous file set storedKeys.
func (s *Submission) checkRemovedProtection(
	stored, next job.Description, storedKeys []string,
) error {
	omitted := slices.DeleteFunc(differingKeys(stored, next),
		func(key string) bool { return slices.Contains(s.Keys, key) })
	if stored.Privacy.Protects() {
		removed := slices.DeleteFunc(omitted, func(key string) bool {
			return !within(key, []string{"privacy", "window"}) || !slices.Contains(storedKeys, key)
		})
		if len(removed) == 0 {
			return nil
		}
		return usererr.WithHint(fmt.Errorf("%s no longer sets %s, but a private job cannot change its "+
			"privacy settings", s.path, strings.Join(removed, ", ")),
			"restore the previous settings, or submit a new job with a different name")
	}
	if slices.Contains(omitted, "privacy.clip") && next.Privacy.Clip == 0 {
		return usererr.WithHint(fmt.Errorf("%s does not set privacy.clip, so nodes would stop clipping "+
			"their updates", s.path),
			fmt.Sprintf("set privacy.clip to %v to keep clipping, or to 0 to end it", stored.Privacy.Clip))
	}
	return nil
}
