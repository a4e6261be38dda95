package rounds

import (
	"fmt"
	"maps"
	"slices"

	"choir.example/coordinator/state"
	"choir.example/internal/job/jobspec"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// PrivacyWarnings tell whoever has just submitted a job what its protection does not cover, and
// what it can reveal together with the federation's other jobs. j may be nil.
func PrivacyWarnings(s *state.State, j *state.Job) []string {
	switch {
	case j == nil || j.IsQuery():
		return nil
	case j.Declared().Privacy.Protects():
		return privateJobWarnings(s, j, j.MustSpec())
	case j.Declared().Masks.On:
		return maskedJobWarnings(s, j)
	}
	return PlainJobWarnings(s, j)
}

func privateJobWarnings(s *state.State, j *state.Job, spec *choirv1.JobSpec) (all []string) {
	served, isServed := s.Newest(spec.Model)
	switch {
	case spec.Start != nil && !s.AvoidsPlain(spec):
		all = append(all, fmt.Sprintf("the job starts from release %d of %s, which is not private; "+
			"epsilon does not cover what that release has learnt", spec.Start.Version, spec.Start.Model))
	case spec.Start == nil && len(spec.StartModel) > 0:
		all = append(all, "epsilon does not cover what the job's first weights have learnt")
	case isServed && !s.IsPrivate(served):
		all = append(all, fmt.Sprintf("release %d of %s is not private, so the job neither starts from "+
			"it nor has to beat it; nodes serve it until the job's first release replaces it",
			served.Version, served.Model))
	}
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		o := s.Jobs[name]
		if o.State == state.JobRunning && !o.IsQuery() && !o.Declared().Privacy.Protects() &&
			(o.MustSpec().Model == spec.Model || o.Table == j.Table && j.Table != "") {
			all = append(all, fmt.Sprintf("job %s still trains on the same rows or model without "+
				"differential privacy; choir job stop %[1]s ends it", name))
		}
	}
	return all
}

func maskedJobWarnings(s *state.State, j *state.Job) []string {
	if why := s.WhySetsUnfit(j); why != "" {
		return []string{"the job opens no round: " + why + "; see choir job regroup " + j.Name}
	}
	if why := whyNoSet(s, j, j.MustSpec()); why != "" {
		return []string{why + "; " + FixForNoSet}
	}
	plain := s.Tables[j.Table].Plain
	if len(plain) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s have reported on the same rows without masks. Coordinators can "+
		"subtract such reports, also later ones, from masked sums, which can reveal the label totals, "+
		"evaluations and statistics of other nodes. Those get a fixed set only if they are at least %d",
		firstNames(plain), j.SmallestSet())}
}

// FixForNoSet says what to do if no fixed set can form.
const FixForNoSet = "add nodes, or let the new ones take part in one plain run first"

// whyNoSet says why the enrolled nodes could form no fixed set if a job had this masked
// specification, because too few have sent plain reports and too few have not. Else it is empty.
func whyNoSet(s *state.State, j *state.Job, spec *choirv1.JobSpec) string {
	plain := s.PlainReporters(j)
	smallest := max(secagg.MinGroup, jobspec.Declare(spec).Masks.LeastSum())
	hidden, seen := partition(s.Eligible(spec), func(node string) bool { return plain[node] })
	if len(plain) == 0 || max(len(hidden), len(seen)) >= smallest {
		return ""
	}
	return fmt.Sprintf("masks need %d nodes that have all trained without masks, or %[1]d that have "+
		"not, and the job has %d and %d", smallest, len(seen), len(hidden))
}

// PlainJobWarnings warn if a plain job can be subtracted from the masked sums on its table.
func PlainJobWarnings(s *state.State, j *state.Job) []string {
	if j.Declared().Guarded() {
		return nil
	}
	plain := s.PlainReporters(j)
	hidden := slices.DeleteFunc(slices.Concat(s.Tables[j.Table].Sets...),
		func(node string) bool { return plain[node] })
	if len(hidden) == 0 {
		return nil
	}
	slices.Sort(hidden)
	return []string{fmt.Sprintf("so far %s have reported on these rows only with masks. Coordinators "+
		"can subtract this job's plain reports from the masked sums, and so work out the label totals, "+
		"evaluations and statistics even of a node that declines it. That cannot be undone; choir job "+
		"stop %s ends the job", firstNames(hidden), j.Name)}
}
