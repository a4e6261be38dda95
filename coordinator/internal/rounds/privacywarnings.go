package rounds

import (
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/present/advice"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// PrivacyWarnings returns the warnings for a newly submitted job: what its privacy protection does
// not cover, and what it can reveal in combination with the federation's other jobs. j may be nil.
func PrivacyWarnings(s *state.State, j *state.Job) []advice.Text {
	if j == nil || j.IsQuery() {
		return nil
	}
	if task.LabelKind(j.MustSpec().Schema) == schemas.Text {
		return append(protectionWarnings(s, j), advice.New(job.TextDisclosure))
	}
	return protectionWarnings(s, j)
}

func protectionWarnings(s *state.State, j *state.Job) []advice.Text {
	switch {
	case j.Declared().MasksDevices():
		return advice.Prose(maskedDeviceWarnings(s, j)...)
	case j.Declared().Privacy.Protects():
		return append(advice.Prose(privateJobWarnings(s, j, j.MustSpec())...),
			unprotectedJobWarnings(s, j)...)
	case j.Declared().Masks.On && j.Copy != "":
		return append(maskedJobWarnings(s, j), advice.New("table ", j.Copy,
			" has mostly the same columns as table ", j.Table, ", so their jobs use the same fixed sets; ",
			"if it holds other rows on other nodes, run ", advice.Choir("job regroup JOB", j.Name)))
	case j.Declared().Masks.On:
		return maskedJobWarnings(s, j)
	}
	return nil
}

func privateJobWarnings(s *state.State, j *state.Job, spec *choirv1.JobSpec) (all []string) {
	if j.Declared().Central() {
		if a, err := jobspec.Algorithm(spec); err == nil { // the submission has checked it
			all = protect.FleetWarnings(a, int(spec.Rounds), int(spec.Goal), s.DeviceCount(),
				protect.FleetMargin(spec.OverSelectionPercent))
			// Without a goal, the round takes the devices that enrol until it closes.
			if err := protect.CheckNoise(a, s.DeviceCount()); err != nil && spec.Goal == 0 {
				all = append(all, err.Error())
			}
		}
	}
	served, isServed := s.Newest(spec.Model)
	switch {
	case spec.Start != nil && !s.AvoidsPlain(spec):
		all = append(all, fmt.Sprintf("the job starts from release %d of %s, which is not private; "+
			"epsilon does not cover what that release has learnt", spec.Start.Version, spec.Start.Model))
	case spec.Start == nil && len(spec.StartModel) > 0:
		all = append(all, "epsilon does not cover what the job's initial weights have already learnt")
	case isServed && !s.IsPrivate(served):
		all = append(all, fmt.Sprintf("release %d of %s is not private, so the job neither starts from "+
			"that release nor has to outperform it. Nodes keep serving that release until the job "+
			"publishes its first one",
			served.Version, served.Model))
	}
	return all
}

// unprotectedJobWarnings names the running jobs that undermine the private job j.
func unprotectedJobWarnings(s *state.State, j *state.Job) (all []advice.Text) {
	spec := j.MustSpec()
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		o := s.Jobs[name]
		if o.State == state.JobRunning && !o.IsQuery() && !o.Declared().Privacy.Protects() &&
			(o.MustSpec().Model == spec.Model || o.Table == j.Table && j.Table != "") {
			all = append(all, advice.New("job ", name, " still trains on the same rows or model without ",
				"differential privacy; to stop it, run ", advice.Choir("job stop JOB", name)))
		}
	}
	return all
}

func maskedJobWarnings(s *state.State, j *state.Job) []advice.Text {
	if why := s.WhySetsUnfit(j); why != "" {
		return []advice.Text{
			advice.New("the job cannot open a round: ", why, "; ", fixForMissing(s, j, nil))}
	}
	if why := whyNoSet(s, j, j.MustSpec()); why != "" {
		return advice.Prose(why + "; " + FixForNoSet)
	}
	plain := s.Tables[j.Table].Plain
	if len(plain) == 0 {
		return nil
	}
	return advice.Prose(fmt.Sprintf("%s have sent unmasked reports about the same rows. Coordinators "+
		"can subtract such reports, including future ones, from masked sums. This can reveal the label "+
		"totals, evaluations and statistics of the remaining nodes. The remaining nodes are therefore "+
		"placed in a fixed set only if there are at least %d of them",
		firstNames(plain), j.SmallestSet()))
}

// FixForNoSet is the hint that is shown when the nodes cannot form any fixed set.
const FixForNoSet = "add nodes, or first let the new nodes participate in one unmasked run"

// whyNoSet checks whether the enrolled nodes could form a fixed set if job j were masked, with the
// given spec. It returns the reason if they could not, and otherwise "".
//
// Coordinators could subtract a node's earlier unmasked reports from the sum of its set. A set
// therefore needs either enough nodes that have sent unmasked reports, or enough nodes that never
// have.
func whyNoSet(s *state.State, j *state.Job, spec *choirv1.JobSpec) string {
	plain := s.PlainReporters(j)
	smallest := max(secagg.MinGroup, jobspec.Declare(spec).Masks.LeastSum())
	hidden, seen := partition(s.Eligible(spec), func(node string) bool { return plain[node] })
	if len(plain) == 0 || max(len(hidden), len(seen)) >= smallest {
		return ""
	}
	local := s.OrAreLocal()
	if local != "" {
		local += ","
	}
	return fmt.Sprintf("secure aggregation needs either %d nodes that have trained unmasked before"+
		"%s or %[1]d nodes that have never trained unmasked; the job has only %[3]d of the first "+
		"kind and %d of the second",
		smallest, local, len(seen), len(hidden))
}
