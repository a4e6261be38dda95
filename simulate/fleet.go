package simulate

import (
	"cmp"
	"fmt"
	"math"

	"choir.example/internal/config/setting"
	"choir.example/simulate/attack"
)

// FleetSettings describe how simulated nodes behave. They cover dropouts, stragglers, attacks, and
// the duration of training and transfers. Time is measured on a virtual clock that starts at
// midnight. With the zero value, all nodes finish all their work instantly.
type FleetSettings struct {
	// Fraction of a cohort that drops out of a round and never responds. With secure aggregation,
	// each of these nodes drops out at one of the round's five steps, chosen at random.
	Dropout float64 `json:"dropout,omitempty" yaml:"dropout"`
	// Fraction of a cohort that does not finish all local epochs.
	Stragglers float64 `json:"stragglers,omitempty" yaml:"stragglers"`
	// Accept a straggler's update even though it has finished only some of its epochs. Otherwise,
	// such updates are discarded as late.
	Partial bool `json:"partial,omitempty" yaml:"partial"`

	// Additional nodes to sample, as a fraction of the cohort. The updates that arrive first are
	// used.
	OverSelection float64 `json:"over_selection,omitempty" yaml:"over_selection"`
	// Seconds that a round waits for updates. 0 means wait until all have arrived.
	Deadline float64 `json:"deadline,omitempty" yaml:"deadline"`
	// Minimum number of seconds between the starts of consecutive rounds.
	Interval float64 `json:"interval,omitempty" yaml:"interval"`
	// Minimum number of updates for a round to produce a model. The default is 1.
	Least int `json:"least,omitempty" yaml:"least" usual:"1"`

	Speed        SpeedSettings        `json:"speed" yaml:"speed"`
	Bandwidth    BandwidthSettings    `json:"bandwidth" yaml:"bandwidth"`
	Availability AvailabilitySettings `json:"availability" yaml:"availability" usual:"nodes that are always available"`

	Liars attack.Settings `json:"liars" yaml:"liars"` // which nodes are Byzantine, and their attack
}

// SpeedSettings describe how fast nodes train. A node keeps its speed in all rounds.
type SpeedSettings struct {
	// Examples per second on a typical node. 0 means that training takes no time.
	Examples float64 `json:"examples,omitempty" yaml:"examples"`
	// Standard deviation of the logarithm of the speed.
	Spread float64 `json:"spread,omitempty" yaml:"spread"`
	// Device classes. Nodes that belong to no class have a speed factor of 1.
	Classes []DeviceClass `json:"classes,omitempty" yaml:"classes"`
}

// DeviceClass describes a fraction of the nodes that are faster or slower than a typical node.
type DeviceClass struct {
	Share  float64 `json:"share,omitempty" yaml:"share"`   // fraction of the fleet, chosen at random
	Factor float64 `json:"factor,omitempty" yaml:"factor"` // speed multiplier
}

// BandwidthSettings describe how long it takes to transfer the model and the update. If Down or Up
// is 0, bandwidth in that direction is unlimited.
type BandwidthSettings struct {
	// download rate of a typical node, in bytes per second
	Down float64 `json:"down,omitempty" yaml:"down"`
	// upload rate of a typical node, in bytes per second
	Up float64 `json:"up,omitempty" yaml:"up"`
	// Standard deviation of the logarithm of the bandwidth. A node's upload and download rates are
	// scaled by the same random factor.
	Spread  float64 `json:"spread,omitempty" yaml:"spread"`
	Latency float64 `json:"latency,omitempty" yaml:"latency"` // seconds, each way
}

// AvailabilitySettings describe when nodes can participate. Whether a node is available is decided
// at random for each hour, with one probability for the day and another for the night. Night is
// from 22:00 to 06:00 in the node's time zone.
type AvailabilitySettings struct {
	// Fraction of nodes that are available in each hour of their local day.
	Day float64 `json:"day,omitempty" yaml:"day"`
	// Fraction of nodes that are available in each hour of their local night. If Day and Night are
	// both 0, nodes are always available.
	Night float64 `json:"night,omitempty" yaml:"night"`
	// Number of evenly spaced time zones to which nodes are assigned at random. The default is 24.
	Zones int `json:"zones,omitempty" yaml:"zones" usual:"24"`
}

// modelsTime reports whether the settings simulate the duration of training or transfers.
func (s *FleetSettings) modelsTime() bool {
	return s.Speed.Examples > 0 || s.Bandwidth.Down > 0 || s.Bandwidth.Up > 0 ||
		s.Bandwidth.Latency > 0
}

// alwaysAvailable reports whether nodes are always available.
func (s AvailabilitySettings) alwaysAvailable() bool { return s.Day == 0 && s.Night == 0 }

// check returns an error for the first setting that is invalid or has no effect.
func (s *FleetSettings) check() error {
	if err := s.checkNumbers(); err != nil {
		return err
	}
	shares := 0.0
	for _, c := range s.Speed.Classes {
		shares += c.Share
	}
	switch {
	case shares > 1+1e-9:
		return setting.Errorf("fleet.speed", ": the shares of the classes sum to %v; expected at most 1",
			shares)
	case s.Speed.Examples == 0 && (s.Speed.Spread != 0 || s.Speed.Classes != nil):
		return setting.Errorf("fleet.speed.spread",
			" and classes have no effect unless fleet.speed.examples is set; set it to the examples per "+
				"second of a typical node")
	case s.Bandwidth.Down == 0 && s.Bandwidth.Up == 0 && s.Bandwidth.Spread != 0:
		return setting.Errorf("fleet.bandwidth.spread",
			" has no effect unless up or down is set to a typical node's bytes per second")
	case s.Deadline > 0 && !s.modelsTime():
		return setting.Errorf("fleet.deadline",
			" has no effect without speed or bandwidth, because training and transfers then take no time")
	case s.Partial && s.Stragglers == 0 && s.Deadline == 0:
		return setting.Errorf("fleet.partial",
			" has no effect without stragglers or a deadline, because all nodes then finish their epochs")
	case !s.Availability.alwaysAvailable() && !s.modelsTime() && s.Interval == 0:
		return setting.Errorf("fleet.availability",
			" has no effect without speed, bandwidth or interval, because the simulated clock then never "+
				"advances")
	case s.Availability.alwaysAvailable() && s.Availability.Zones != 0:
		return setting.Errorf("fleet.availability.zones",
			" has no effect unless day or night is set to the fraction of available nodes")
	}
	return nil
}

// checkNumbers returns an error for the first number that is out of range.
func (s *FleetSettings) checkNumbers() error {
	for _, n := range []rangeCheck{
		{"dropout", s.Dropout, 0, 1}, {"stragglers", s.Stragglers, 0, 1},
		{"over_selection", s.OverSelection, 0, 10},
		{"deadline", s.Deadline, 0, 1e9}, {"interval", s.Interval, 0, 1e9},
		{"least", float64(cmp.Or(s.Least, 1)), 1, math.MaxInt32},
		{"speed.examples", s.Speed.Examples, 0, 1e12}, {"speed.spread", s.Speed.Spread, 0, 5},
		{"bandwidth.down", s.Bandwidth.Down, 0, 1e15}, {"bandwidth.up", s.Bandwidth.Up, 0, 1e15},
		{"bandwidth.spread", s.Bandwidth.Spread, 0, 5},
		{"bandwidth.latency", s.Bandwidth.Latency, 0, 1e6},
		{"availability.day", s.Availability.Day, 0, 1},
		{"availability.night", s.Availability.Night, 0, 1},
		{"availability.zones", float64(cmp.Or(s.Availability.Zones, 1)), 1, 24},
	} {
		if err := n.check(); err != nil {
			return setting.In("fleet", err)
		}
	}
	for i, c := range s.Speed.Classes {
		if err := cmp.Or(rangeCheck{"share", c.Share, 0, 1}.check(),
			rangeCheck{"factor", c.Factor, 1e-6, 1e6}.check()); err != nil {
			return setting.At(fmt.Sprintf("fleet.speed.classes.%d", i),
				fmt.Errorf("fleet: speed: class %d: %w", i+1, err))
		}
	}
	return nil
}

// rangeCheck holds a setting's value and its valid range.
type rangeCheck struct {
	path     string
	value    float64
	min, max float64
}

func (n rangeCheck) check() error {
	if n.value >= n.min && n.value <= n.max {
		return nil
	}
	return setting.Errorf(n.path, " is %v; expected %.10g to %.10g", n.value, n.min, n.max)
}
