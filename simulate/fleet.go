package simulate

import (
	"cmp"
	"fmt"
	"math"

	"choir.example/internal/config/setting"
	"choir.example/simulate/attack"
)

// FleetSettings describe how nodes behave: who drops out, who does less than asked, and how long
// everything takes on a virtual clock that starts at midnight. In the zero value, all nodes do
// everything at once.
type FleetSettings struct {
	// share of a cohort that drops out and never answers in a round; under masks each
	// does so at a random one of the round's five steps
	Dropout float64 `json:"dropout,omitempty" yaml:"dropout"`
	// share of a cohort that does not finish all local epochs
	Stragglers float64 `json:"stragglers,omitempty" yaml:"stragglers"`
	// count the updates of stragglers with the epochs that they finished; otherwise they come too
	// late
	Partial bool `json:"partial,omitempty" yaml:"partial"`

	// additional nodes to draw, as a share of the cohort; the first updates count
	OverSelection float64 `json:"over_selection,omitempty" yaml:"over_selection"`
	// seconds that a round waits for updates; 0: until all have arrived
	Deadline float64 `json:"deadline,omitempty" yaml:"deadline"`
	// least seconds from the start of a round to the start of the next
	Interval float64 `json:"interval,omitempty" yaml:"interval"`
	// fewest updates for a round to count; usually 1
	Least int `json:"least,omitempty" yaml:"least" usual:"1"`

	Speed        SpeedSettings        `json:"speed" yaml:"speed"`
	Bandwidth    BandwidthSettings    `json:"bandwidth" yaml:"bandwidth"`
	Availability AvailabilitySettings `json:"availability" yaml:"availability" usual:"nodes that are always there"`

	Liars attack.Settings `json:"liars" yaml:"liars"` // nodes that attack, and how
}

// SpeedSettings describe how fast nodes train. A node keeps its speed in all rounds.
type SpeedSettings struct {
	// examples per second of a typical node; 0: training takes no time
	Examples float64 `json:"examples,omitempty" yaml:"examples"`
	// standard deviation of the logarithm of the speed
	Spread float64 `json:"spread,omitempty" yaml:"spread"`
	// classes of devices; nodes outside them have factor 1
	Classes []DeviceClass `json:"classes,omitempty" yaml:"classes"`
}

// DeviceClass is a share of the nodes that are faster or slower than a typical one.
type DeviceClass struct {
	Share  float64 `json:"share,omitempty" yaml:"share"`   // of the fleet, drawn at random
	Factor float64 `json:"factor,omitempty" yaml:"factor"` // multiplies the speed
}

// BandwidthSettings describe how long it takes to transfer the model and the update. A direction
// without a number takes no time.
type BandwidthSettings struct {
	Down float64 `json:"down,omitempty" yaml:"down"` // bytes per second of a typical node
	Up   float64 `json:"up,omitempty" yaml:"up"`     // bytes per second
	// standard deviation of the logarithm of the bandwidth, the same factor both ways
	Spread  float64 `json:"spread,omitempty" yaml:"spread"`
	Latency float64 `json:"latency,omitempty" yaml:"latency"` // seconds, each way
}

// AvailabilitySettings describe when nodes can take part. Each node is available or not for an
// hour, at random, with one share by day and one by night. Night is from 22 to 6 o'clock in the
// node's time zone.
type AvailabilitySettings struct {
	// share of nodes that are available in an hour of their day
	Day float64 `json:"day,omitempty" yaml:"day"`
	// the same for hours of their night; if both are 0, nodes are always available
	Night float64 `json:"night,omitempty" yaml:"night"`
	// number of time zones, evenly spaced, among which nodes are drawn; usually 24
	Zones int `json:"zones,omitempty" yaml:"zones" usual:"24"`
}

// modelsTime reports whether training or transfers take time.
func (s *FleetSettings) modelsTime() bool {
	return s.Speed.Examples > 0 || s.Bandwidth.Down > 0 || s.Bandwidth.Up > 0 ||
		s.Bandwidth.Latency > 0
}

// alwaysAvailable reports whether nodes are always available.
func (s AvailabilitySettings) alwaysAvailable() bool { return s.Day == 0 && s.Night == 0 }

// check names the first setting that is invalid or has no effect.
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
		return setting.Errorf("fleet.speed", ": the classes' shares sum to %v, want at most 1", shares)
	case s.Speed.Examples == 0 && (s.Speed.Spread != 0 || s.Speed.Classes != nil):
		return setting.Errorf("fleet.speed.spread",
			" and classes have no effect without examples, the number per second of a typical node")
	case s.Bandwidth.Down == 0 && s.Bandwidth.Up == 0 && s.Bandwidth.Spread != 0:
		return setting.Errorf("fleet.bandwidth.spread",
			" has no effect without up or down, the bytes per second of a typical node")
	case s.Deadline > 0 && !s.modelsTime():
		return setting.Errorf("fleet.deadline",
			" has no effect without speed or bandwidth: nothing takes time")
	case s.Partial && s.Stragglers == 0 && s.Deadline == 0:
		return setting.Errorf("fleet.partial",
			" has no effect without stragglers or a deadline: all nodes finish their epochs")
	case !s.Availability.alwaysAvailable() && !s.modelsTime() && s.Interval == 0:
		return setting.Errorf("fleet.availability",
			" has no effect without speed, bandwidth or interval: the clock stands still")
	case s.Availability.alwaysAvailable() && s.Availability.Zones != 0:
		return setting.Errorf("fleet.availability.zones",
			" have no effect without day or night, the shares of available nodes")
	}
	return nil
}

// checkNumbers names the first number that is out of range.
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

// rangeCheck is a setting with its range.
type rangeCheck struct {
	path     string
	value    float64
	min, max float64
}

func (n rangeCheck) check() error {
	if n.value >= n.min && n.value <= n.max {
		return nil
	}
	return setting.Errorf(n.path, " is %v, want %.10g to %.10g", n.value, n.min, n.max)
}
