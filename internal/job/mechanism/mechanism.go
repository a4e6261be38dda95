// Package mechanism defines and validates a job's privacy settings: differential privacy and secure
// aggregation. It also declares which other job features each protection is compatible with. It is
// a separate package because training, privacy accounting and the audit log all use these settings
// and must not import each other.
package mechanism

import (
	"cmp"
	"fmt"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/capability"
)

// Privacy holds the settings that protect a node's updates.
// docs/explanation/differential-privacy.md explains the guarantee.
type Privacy struct {
	// only "none" is accepted; to enable differential privacy, use the protect setting
	Mechanism string `json:"mechanism,omitempty" yaml:"mechanism"`
	// maximum L2 norm of an update; 0 disables clipping. With protect: example, it is instead
	// the maximum norm of one row's or user's gradient, and defaults to 1. With protect: node, it
	// defaults to 0.1
	Clip float64 `json:"clip,omitempty" yaml:"clip"`

	// differential privacy: "example" protects each row or user (DP-SGD), "node" protects each
	// device and trusts the coordinators (DP-FedAvg), and "none" disables it; default: none
	Protect string `json:"protect,omitempty" yaml:"protect"`
	// column that identifies users, so that all rows of a user are protected together; "" protects
	// each row individually; default: the schema's owner column in a job file, if there is one
	User    string  `json:"user,omitempty" yaml:"user"`
	Epsilon float64 `json:"epsilon,omitempty" yaml:"epsilon"` // privacy budget of the whole job
	// delta of the (epsilon, delta) guarantee
	Delta float64 `json:"delta,omitempty" yaml:"delta" usual:"1e-5"`
	// Poisson sampling rate: the probability that a given row or user is included in a step. It
	// replaces local.batch
	SampleRate float64 `json:"sample_rate,omitempty" yaml:"sample_rate" usual:"0.05, or 20/rounds with shared noise"`
	// number of DP-SGD steps per round. It replaces local.epochs
	Steps           int     `json:"steps,omitempty" yaml:"steps" usual:"20, or 1 with shared noise"`
	NoiseMultiplier float64 `json:"noise_multiplier,omitempty" yaml:"noise_multiplier" usual:"derived from epsilon"` // standard deviation of the noise on gradients, as a multiple of their sensitivity
	StatisticsNoise float64 `json:"statistics_noise,omitempty" yaml:"statistics_noise" usual:"derived from epsilon"` // standard deviation of the noise on statistics, as a multiple of their sensitivity
	// "calibrated" avoids the bias that clipping adds to probabilities and means; "plain" only
	// scales each gradient down to the clip setting, which underestimates rare classes and large
	// values
	Clipping string `json:"clipping,omitempty" yaml:"clipping" usual:"calibrated, or plain if clip is set"`
	// with "own", each node adds the full noise; with "shared", each node in a masked sum adds a
	// part of the noise; default: own
	Noise string `json:"noise,omitempty" yaml:"noise"`
	// Window is the number of recent days that the job reads, or 0 if it reads all rows. CountNoise
	// applies only if Window is not 0. It is the standard deviation of the noise on each round's
	// count of rows or users.
	Window     int     `json:"window,omitempty" yaml:"-"`
	CountNoise float64 `json:"count_noise,omitempty" yaml:"-"`

	// "masked" enables secure aggregation, so that coordinators see only sums
	// (docs/explanation/secure-aggregation.md); "plain" disables it; default: masked for a new job,
	// but plain for private jobs, devices and experiments; trees, forecasts, recommenders and
	// language models must set it; a job update that omits it keeps it
	Updates string `json:"updates,omitempty" yaml:"updates"`
	// for secure aggregation: minimum number of honest nodes in a sum, at least 2
	HideAmong int `json:"hide_among,omitempty" yaml:"hide_among" usual:"2"`
	// for secure aggregation: number of nodes in a group that may collude with malicious
	// coordinators; may be 0
	Colluders Colluders `json:"colluders,omitempty" yaml:"colluders" usual:"1"`
	// cipher that generates the masks: aes, or chacha20 for processors without AES instructions;
	// default: aes
	Cipher string `json:"cipher,omitempty" yaml:"cipher"`

	// for protect: node: maximum number of rounds to which one device contributes
	Contributions int `json:"contributions,omitempty" yaml:"contributions" usual:"1"`
	// Statistics is true if a job with protect: node collects column statistics, which cost a device
	// one contribution. Otherwise its statistics round is empty and free.
	Statistics bool `json:"statistics,omitempty" yaml:"-"`
}

// Values of Privacy.Protect.
const (
	None    = "none"
	Example = "example"
	Node    = "node"
)

// Protects reports whether the job has differential privacy of any kind.
func (p Privacy) Protects() bool { return DPSGD(p) || Central(p) }

// Values of Privacy.Clipping. An empty string also means plain clipping if Privacy.Clip is not
// zero. protect.Plan stores plain clipping in that form, because older versions of choir reject the
// `clipping` setting.
const (
	CalibratedClipping = "calibrated"
	PlainClipping      = "plain"
)

// Calibrates reports whether a job uses calibrated clipping, which avoids the bias that gradient
// clipping adds to predicted probabilities and means. It works both before and after protect.Plan
// has filled in the defaults.
func Calibrates(p Privacy) bool {
	return DPSGD(p) && (p.Clipping == CalibratedClipping || p.Clipping == "" && p.Clip == 0)
}

func checkClipping(p Privacy) error {
	if p.Clipping != "" && p.Clipping != CalibratedClipping {
		return setting.Errorf("privacy.clipping", " is %.40q; expected calibrated or plain", p.Clipping)
	}
	return nil
}

const (
	// CountNoise is the standard deviation of the noise on a node's count of privacy units (rows or
	// users). The count has sensitivity 1.
	CountNoise = 20
	// StatisticsGrid is the fixed-point scale of the column statistics in a private job. For
	// example, a count of n rows or users is stored as the integer n × StatisticsGrid.
	StatisticsGrid = 1 << 16
	// MinNoise and MaxNoise bound the noise multipliers. A multiplier below MinNoise gives no
	// privacy, and one above MaxNoise prevents learning.
	MinNoise, MaxNoise = .1, 100
	// MaxDelta is the largest differential privacy delta that a job or a limit on privacy spending
	// may have. A larger delta would make epsilon misleading, because even weak noise would then
	// have an epsilon close to 0.
	MaxDelta = 1e-2
)

// Check returns an error unless p holds valid private settings whose defaults have been filled in
// by protect.Plan.
func Check(p Privacy) error {
	if Central(p) {
		return checkCentral(p)
	}
	if p.Contributions != 0 || p.Statistics {
		return setting.Errorf("privacy.contributions", " applies only to protect: node; remove it")
	}
	return cmp.Or(checkGaussian(p),
		setting.CheckRange("privacy.sample_rate", p.SampleRate, 1e-6, 1),
		setting.CheckRange("privacy.steps", float64(p.Steps), 1, 1e5),
		setting.CheckRange("privacy.statistics_noise", p.StatisticsNoise, MinNoise, MaxNoise),
		checkClipping(p), checkShared(p), checkWindow(p))
}

func checkGaussian(p Privacy) error {
	return cmp.Or(setting.CheckRange("privacy.epsilon", p.Epsilon, .001, 1000),
		setting.CheckRange("privacy.delta", p.Delta, 1e-12, MaxDelta),
		setting.CheckRange("privacy.clip", p.Clip, 1e-6, 1e6),
		setting.CheckRange("privacy.noise_multiplier", p.NoiseMultiplier, MinNoise, MaxNoise))
}

// Kind describes one kind of protection: none, DP-SGD, DP-SGD with shared noise, or central noise.
type Kind struct {
	Part capability.Part
	// name of the noise mechanism in the audit log and the node's records, such as "gaussian"
	Noise string
	// Start is the caveat about the privacy guarantee that is shown if a job starts from an
	// existing model. It may be empty.
	Start string
	// Guarantee describes the privacy guarantee in words.
	Guarantee func(Privacy) string
}

// WarmStartCaveat is the caveat to show for a private job that starts from an existing model.
const WarmStartCaveat = "starts from a given model, which its epsilon does not cover"

var (
	noPrivacyKind = Kind{Noise: "none", Guarantee: func(Privacy) string {
		return "no differential privacy"
	},
		Part: capability.Part{Role: capability.Protection, Key: "privacy", Name: "a job without " +
			"differential privacy",
			Offers: capability.Evaluations | capability.ExactMetrics | capability.Histograms | capability.Epochs |
				capability.OwnSteps | capability.Rereading}}
	// With DP-SGD, nodes send no evaluations of the model. A private evaluation would need so much
	// noise that it would be useless for the quality gates.
	dpSGDKind = Kind{Noise: "gaussian", Start: WarmStartCaveat, Guarantee: guarantee,
		Part: capability.Part{Role: capability.Protection, Key: "privacy", Name: "differential privacy",
			Needs: capability.ExampleGradients | capability.Rounds, Offers: capability.OwnSteps,
			Instead: "remove privacy.protect"}}
)

// Of returns the kind of protection that the settings select.
func Of(p Privacy) Kind {
	switch {
	case SharesNoise(p):
		return sharedNoiseKind
	case Central(p):
		return centralKind
	case p.Protects():
		return dpSGDKind
	}
	return noPrivacyKind
}

func guarantee(p Privacy) string {
	return fmt.Sprintf("epsilon %v at delta %v for %s", p.Epsilon, p.Delta, Unit(p))
}

// Unit describes the privacy unit of a private job: the data whose presence the guarantee hides.
func Unit(p Privacy) string {
	switch {
	case Central(p):
		return "all rows of one installation"
	case p.User != "" && p.Window > 0:
		return fmt.Sprintf("the rows of one %q that reached one node on one day", p.User)
	case p.User != "":
		return fmt.Sprintf("all rows of one %q at one node", p.User)
	}
	return "one row"
}

// DefaultLearningRate returns the default learning rate for DP-SGD with a plain SGD optimiser. The
// rate decreases as the noise increases.
func DefaultLearningRate(p Privacy) float64 {
	// If each node adds only a share of the noise, the coordinators' optimiser adapts to the noise
	// level. The learning rate is then independent of the noise.
	if SharesNoise(p) {
		return 1 / p.Clip
	}
	return min(1, 1.4/p.NoiseMultiplier) / p.Clip
}
