package training

import (
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/protocol/device"
	"choir.example/internal/reasons"
	"choir.example/node/internal/refusal"
)

// maxDeviceEvaluation is the number of its newest validation rows that a device evaluates, so that
// one person cannot decide a release or an early stop.
const maxDeviceEvaluation = 20

// checkPopulation refuses a job for shops on a device, and a job for devices on a shop. The two are
// protected by different rules, so the node does not rely on the coordinators for this.
func (w *Trainer) checkPopulation(s *ParsedJob) error {
	if s.Declared.Devices == device.IsName(w.Name) {
		return nil
	}
	const rule = "devices take only jobs with population: devices, and other nodes take none of those"
	return &refusal.Error{Text: fmt.Sprintf("job %s: %s", s.spec.Name, rule),
		Public: reasons.Plain(rule)}
}

// checkEvaluated makes a device without validation rows decline an unmasked evaluation. The weights
// of the round's updates then add up to its rows.
func checkEvaluated(s *ParsedJob, u *fedavg.Update) error {
	if !s.Declared.ChecksIn() || u.Evaluations[0].Examples > 0 {
		return nil
	}
	const why = "the device has no validation rows"
	return &refusal.Error{Text: why, Public: reasons.Plain(why)}
}
