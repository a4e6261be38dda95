package coordinator

import (
	"slices"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/tablespec"
	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// shareableColumns returns the columns for which the terms of a submitted or updated job allow
// value proposals. An update without table settings keeps the columns.
func shareableColumns(s *state.State, cmd *choirv1.SubmitJob) ([]string, error) {
	d := jobspec.Declare(cmd.Spec)
	if cmd.Spec.EveryMs == 0 || len(cmd.Spec.Schema) == 0 || d.Guarded() || d.Devices {
		return nil, nil
	}
	if j := s.Jobs[cmd.Spec.Name]; j != nil && len(cmd.TableSettings) == 0 {
		return j.Shareable, nil
	}
	settings, err := tablespec.Parse(cmd.TableSettings)
	return settings.Shareable, err
}

// shareableFor returns the columns of the given jobs for which a node may propose values.
func shareableFor(
	s *state.State, node string, jobs []string, now time.Time,
) (all []*choirv1.ShareableColumns) {
	if device.IsName(node) {
		return nil
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(jobs))) {
		if j := s.Jobs[name]; j != nil && s.TakesProposals(j, now) && s.Nodes[node].May(j.MustSpec()) {
			all = append(all, &choirv1.ShareableColumns{Job: name, Columns: j.Shareable})
		}
	}
	return all
}

// currentTableSettings returns a job's table settings, in which added proposals count as a merge.
func currentTableSettings(j *state.Job) []byte {
	settings, err := tablespec.Parse(j.TableSettings)
	if err != nil || j.Extensions == 0 {
		return j.TableSettings
	}
	settings.Merged = true
	return settings.Encode()
}
