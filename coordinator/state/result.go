package state

import (
	"slices"
	"strings"
)

// Withheld says why no variant of the release was published, empty if one was. All variants are
// compared with float32, so float32 itself is published whenever it has an AUC.
func (r Release) Withheld() string {
	for _, v := range r.Variants {
		if v.Published {
			return ""
		}
	}
	return r.Variants[0].Reason
}

// Made returns the job's last release, published or not.
func (s *State) Made(j *Job) (Release, bool) {
	if j.Release == 0 {
		return Release{}, false
	}
	return s.Release(j.MustSpec().Model, j.Release)
}

// Result returns the outcome of a job: the version that it published, 0 if none, and the reason for
// its state.
func (s *State) Result(j *Job) (published uint64, reason string) {
	reasons := []string{j.Reason, "", j.restingUntil(), j.Halted}
	if made, ok := s.Made(j); ok {
		withheld := made.Withheld()
		switch {
		case withheld == "":
			published = made.Version
		case j.State == JobFinished || j.Wakes > 0:
			reasons[1] = "nothing was published: " + withheld
		}
	}
	return published, strings.Join(slices.DeleteFunc(reasons, func(r string) bool { return r == "" }),
		"; ")
}
