package simulate

import (
	"math"
	"math/rand/v2"

	"choir.example/internal/encoding/seeds"
)

// device describes a node's compute speed, network speed and time zone. It depends only on the
// run's seed and the node's name.
type device struct {
	trainSeconds           float64 // seconds per example and epoch
	downSeconds, upSeconds float64 // seconds per byte
	latency                float64 // seconds each way
	zoneOffset             float64 // hours ahead of time zone 0
}

// drawDevice chooses a node's speed, bandwidth and time zone at random. It always draws the same
// sequence of random numbers, whichever settings are in use. Changing the speed settings, for
// example, therefore does not change the node's time zone.
func (s *FleetSettings) drawDevice(seed uint64, name string) (d device) {
	rng := rand.New(rand.NewPCG(seeds.Derive("choir/device/v1", seed, name, 0), 0))
	speed, bandwidth := math.Exp(s.Speed.Spread*rng.NormFloat64()),
		math.Exp(s.Bandwidth.Spread*rng.NormFloat64())
	speed *= s.speedFactor(rng.Float64())
	zones := s.Availability.Zones
	if zones == 0 {
		zones = 24
	}
	d.zoneOffset = math.Floor(rng.Float64()*float64(zones)) * 24 / float64(zones)
	d.latency = s.Bandwidth.Latency
	d.trainSeconds = inverseOrZero(s.Speed.Examples * speed)
	d.downSeconds, d.upSeconds = inverseOrZero(s.Bandwidth.Down*bandwidth), inverseOrZero(s.Bandwidth.Up*bandwidth)
	return d
}

// speedFactor picks a speed class using x, a random number between 0 and 1, and returns the speed
// factor of that class. It returns 1 if x falls in no class.
func (s *FleetSettings) speedFactor(x float64) float64 {
	for _, c := range s.Speed.Classes {
		if x -= c.Share; x < 0 {
			return c.Factor
		}
	}
	return 1
}

// inverseOrZero converts a rate, such as bytes per second, to seconds per unit by returning 1/v. A
// rate of 0 means that the rate is not configured. The result is then 0, so the operation takes no
// simulated time.
func inverseOrZero(v float64) float64 {
	if v == 0 {
		return 0
	}
	return 1 / v
}

// transferSeconds returns the time needed to download the model and upload the update.
func (d device) transferSeconds(load payloadSize) float64 {
	return 2*d.latency + d.downSeconds*float64(load.down) + d.upSeconds*float64(load.up)
}

// payloadSize is the size of the model and of the update, in bytes.
type payloadSize struct{ down, up int64 }

// available reports whether a node can participate at the time `clock`. That time is measured in
// seconds since the first midnight in time zone 0.
func (s AvailabilitySettings) available(seed uint64, name string, d device, clock float64) bool {
	if s.alwaysAvailable() {
		return true
	}
	hour := math.Floor(clock / 3600)
	own := math.Mod(hour+d.zoneOffset, 24)
	share := s.Day
	if own >= 22 || own < 6 {
		share = s.Night
	}
	return drawUniform("choir/there/v1", seed, name, uint64(hour)) < share
}

// drawUniform returns a deterministic pseudorandom number in [0, 1). `domain` names the purpose of
// the number. Different domains give independent numbers.
func drawUniform(domain string, seed uint64, name string, number uint64) float64 {
	return float64(seeds.Derive(domain, seed, name, number)>>11) / (1 << 53)
}
