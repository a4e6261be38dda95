// Package mechanism has the settings of a job's protection, and what each protection needs and
// offers. Training, accounting and the audit log all read them, and none of these may import
// another.
package mechanism

import (
	"cmp"
	"fmt"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/capability"
)

// Privacy says what protects a node's update. docs/explanation/differential-privacy.md explains the
// promise.
type Privacy struct {
	// only none is accepted; protect switches differential privacy on
	Mechanism string `json:"mechanism,omitempty" yaml:"mechanism"`
	// largest L2 norm of an update, 0 for no clipping. With protect it bounds one row's or user's
	// gradient, and is 1 unless set
	Clip float64 `json:"clip,omitempty" yaml:"clip"`

	// example trains by DP-SGD, which the keys below configure; or none; usually none
	Protect string `json:"protect,omitempty" yaml:"protect"`
	// column of the users whose rows are protected together; default: each row by itself
	User    string  `json:"user,omitempty" yaml:"user"`
	Epsilon float64 `json:"epsilon,omitempty" yaml:"epsilon"` // privacy budget of the whole job
	// delta at which that epsilon holds
	Delta float64 `json:"delta,omitempty" yaml:"delta" usual:"1e-5"`
	// Poisson sampling rate: the probability that a step has a row or user. It replaces local.batch
	SampleRate float64 `json:"sample_rate,omitempty" yaml:"sample_rate" usual:"0.05; with shared noise 20/rounds"`
	// steps in a round, in place of local.epochs
	Steps           int     `json:"steps,omitempty" yaml:"steps" usual:"20; with shared noise 1"`
	NoiseMultiplier float64 `json:"noise_multiplier,omitempty" yaml:"noise_multiplier" usual:"what epsilon needs"` // standard deviation of the noise on gradients, as a multiple of their sensitivity
	StatisticsNoise float64 `json:"statistics_noise,omitempty" yaml:"statistics_noise" usual:"what epsilon needs"` // standard deviation of the noise on statistics, as a multiple of their sensitivity
	// calibrated: clipping does not bias probabilities and means; plain: each gradient is just cut to
	// the clip, which underrates rare classes and large numbers
	Clipping string `json:"clipping,omitempty" yaml:"clipping" usual:"calibrated; with clip plain"`
	// own: each node adds all the noise; shared: the nodes of a sum add it together; usually own
	Noise string `json:"noise,omitempty" yaml:"noise"`
	// Window is a job's key window, in days; 0 if the job reads all rows. CountNoise is then the
	// deviation of the noise on the number of units that each round counts.
	Window     int     `json:"window,omitempty" yaml:"-"`
	CountNoise float64 `json:"count_noise,omitempty" yaml:"-"`

	// masked is secure aggregation: coordinators see only sums
	// (docs/explanation/secure-aggregation.md); or plain; usually plain
	Updates string `json:"updates,omitempty" yaml:"updates"`
	// with masks: the fewest honest nodes in a sum, at least 2
	HideAmong int `json:"hide_among,omitempty" yaml:"hide_among" usual:"2"`
	// with masks: the number of nodes in a group that may help lying coordinators; may be 0
	Colluders Colluders `json:"colluders,omitempty" yaml:"colluders" usual:"1"`
	// what generates masks: aes, or chacha20 for processors without AES instructions; usually aes
	Cipher string `json:"cipher,omitempty" yaml:"cipher"`
}

// Values of Privacy.Protect.
const (
	None    = "none"
	Example = "example"
)

// Protects reports whether nodes train with differential privacy.
func (p Privacy) Protects() bool { return p.Protect == Example }

// Values of Privacy.Clipping. Planned settings leave out PlainClipping, and always have a clip.
const (
	CalibratedClipping = "calibrated"
	PlainClipping      = "plain"
)

// Calibrates reports whether a job has calibrated clipping. Its settings need not be planned.
func Calibrates(p Privacy) bool {
	return p.Protects() && (p.Clipping == CalibratedClipping || p.Clipping == "" && p.Clip == 0)
}

func checkClipping(p Privacy) error {
	if p.Clipping != "" && p.Clipping != CalibratedClipping {
		return setting.Errorf("privacy.clipping", " is %.40q, want calibrated or plain", p.Clipping)
	}
	return nil
}

const (
	// CountNoise is the deviation of the noise on a node's number of units, whose sensitivity is 1.
	CountNoise = 20
	// StatisticsGrid is what one unit counts in the noised statistics.
	StatisticsGrid = 1 << 16
	// Bounds of the noise multipliers. Less hides nothing, and with more nothing is learnt.
	MinNoise, MaxNoise = .1, 100
	// MaxDelta is the largest delta of a job or a cap. At a large delta any mechanism has an epsilon
	// near 0.
	MaxDelta = 1e-2
)

// Check returns an error unless the settings are those of DP-SGD, planned and within their bounds.
func Check(p Privacy) error {
	return cmp.Or(setting.CheckRange("privacy.epsilon", p.Epsilon, .001, 1000),
		setting.CheckRange("privacy.delta", p.Delta, 1e-12, MaxDelta),
		setting.CheckRange("privacy.clip", p.Clip, 1e-6, 1e6),
		setting.CheckRange("privacy.sample_rate", p.SampleRate, 1e-6, 1),
		setting.CheckRange("privacy.steps", float64(p.Steps), 1, 1e5),
		setting.CheckRange("privacy.noise_multiplier", p.NoiseMultiplier, MinNoise, MaxNoise),
		setting.CheckRange("privacy.statistics_noise", p.StatisticsNoise, MinNoise, MaxNoise),
		checkClipping(p), checkShared(p), checkWindow(p))
}

// Kind is what a protection declares.
type Kind struct {
	Part  capability.Part
	Noise string // its name in the log's charges and in a node's journal
	// what people must know of a job that starts from a given model; may be empty
	Start string
	// Guarantee words the guarantee.
	Guarantee func(Privacy) string
}

// WarmStartCaveat is what people must know about a private job that starts from a given model.
const WarmStartCaveat = "starts from a given model, which its epsilon does not cover"

var (
	noPrivacyKind = Kind{Noise: "none", Guarantee: func(Privacy) string {
		return "no differential privacy"
	},
		Part: capability.Part{Role: capability.Protection, Key: "privacy", Name: "a job without protection",
			Offers: capability.Evaluations | capability.ExactMetrics | capability.Histograms | capability.Epochs |
				capability.OwnSteps | capability.Rereading}}
	// Nodes send no evaluations: noise that hides one row would be far larger than the gates.
	dpSGDKind = Kind{Noise: "gaussian", Start: WarmStartCaveat, Guarantee: guarantee,
		Part: capability.Part{Role: capability.Protection, Key: "privacy", Name: "differential privacy",
			Needs: capability.ExampleGradients | capability.Rounds, Offers: capability.OwnSteps,
			Instead: "leave privacy.protect out"}}
)

// Of returns the protection that the settings name.
func Of(p Privacy) Kind {
	switch {
	case SharesNoise(p):
		return sharedNoiseKind
	case p.Protects():
		return dpSGDKind
	}
	return noPrivacyKind
}

func guarantee(p Privacy) string {
	return fmt.Sprintf("epsilon %v at delta %v for %s", p.Epsilon, p.Delta, Unit(p))
}

// Unit says what a private job hides.
func Unit(p Privacy) string {
	switch {
	case p.User != "" && p.Window > 0:
		return fmt.Sprintf("the rows of one %q that reached one node on one day", p.User)
	case p.User != "":
		return fmt.Sprintf("all rows of one %q at one node", p.User)
	}
	return "one row"
}

// DefaultLearningRate returns the learning rate of DP-SGD with plain steps. More noise needs
// smaller steps.
func DefaultLearningRate(p Privacy) float64 {
	if SharesNoise(p) { // the server's optimiser adapts to the noise
		return 1 / p.Clip
	}
	return min(1, 1.4/p.NoiseMultiplier) / p.Clip
}
