package job

import (
	"cmp"
	"time"

	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/protocol/device"
)

// Defaults for the rounds of a device job.
const (
	// DeviceWeightCap keeps one device with many rows from outweighing the rest of its round.
	DeviceWeightCap     = 256
	deviceMinimumCohort = 10
	// On this many rows, an accuracy or a hit rate has a standard error of at most 0.035.
	deviceValidationRows = 200
	// Most phones are charged once a day.
	checkInDuration = 24 * time.Hour
	checkInWait     = time.Hour
)

// ForDevices reports whether the job's nodes are devices.
func (d *Description) ForDevices() bool { return d.Population == device.Population }

// BoundsCounts reports whether a new job bounds the counts or tree histograms of its devices.
// protect: node has its own bound.
func (d *Description) BoundsCounts() bool {
	f := d.FamilyPart()
	counts := f.Recounts ||
		f.Has(capability.Learning|capability.Native) && !f.Has(capability.Gradients)
	return counts && d.ForDevices() && !d.Privacy.Protects()
}

// completeDeviceRounds fills in how many devices a round takes, and how long it waits for them.
func (d *Description) completeDeviceRounds(b Basis) {
	if !d.ForDevices() {
		return
	}
	// A model of counts has only one or two rounds, so these take every device.
	if counts := d.FamilyPart().Rounds > 0; !counts && !b.hasKey("goal") {
		d.Goal = cmp.Or(d.Goal, max(jobspec.DefaultDeviceGoal, d.MinimumCohort))
	}
	if d.WeightCap == Defaults().WeightCap && !b.hasKey("weight_cap") {
		d.WeightCap = DeviceWeightCap
	}
	if !b.hasKey("minimum_validation_rows") {
		d.MinimumValidationRows = cmp.Or(d.MinimumValidationRows, deviceValidationRows)
	}
	if mechanism.MasksOf(d.Privacy).On {
		return
	}
	if d.MinimumCohort == Defaults().MinimumCohort && !b.hasKey("minimum_cohort") {
		d.MinimumCohort = min(deviceMinimumCohort, cmp.Or(d.Goal, deviceMinimumCohort))
	}
	if d.Wait == Defaults().Wait && !b.hasKey("wait") {
		d.Wait = checkInWait
	}
	d.Duration = cmp.Or(d.Duration, new(checkInDuration))
}
