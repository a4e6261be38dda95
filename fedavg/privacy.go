package fedavg

import (
	"cmp"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// Privacy configures the protection of a node's updates. It corresponds to the privacy section of a
// job file. See docs/explanation/differential-privacy.md for the settings and the guarantee.
// Its fields are in [choir.example/internal/job/mechanism.Privacy].
type Privacy = mechanism.Privacy

// Values of Privacy.Protect.
const (
	ProtectNone    = mechanism.None
	ProtectExample = mechanism.Example
	ProtectNode    = mechanism.Node
)

// applyPrivacy applies the privacy settings to an algorithm whose strategy and grid are already
// set. It does not validate the noise settings.
func (s *Settings) applyPrivacy(a *Algorithm) error {
	if err := mechanism.CheckMasks(s.Privacy); err != nil {
		return err
	}
	a.Privacy = mechanism.OnlyMasks(s.Privacy)
	unprotected := a.Privacy
	unprotected.Mechanism, unprotected.Clip = s.Privacy.Mechanism, s.Privacy.Clip
	unprotected.Protect = s.Privacy.Protect
	switch p := s.Privacy; {
	case p.Mechanism != "" && p.Mechanism != "none":
		return setting.Errorf("privacy.mechanism", " is %.40q; expected none", p.Mechanism)
	case mechanism.Central(p):
		return s.applyCentral(a)
	case p.Protects() && a.devices:
		return setting.Errorf("privacy.protect", " is example, but a device has too few rows to add "+
			"its own noise; use protect: node")
	case p.Protects():
		return s.applyDPSGD(a)
	case cmp.Or(p.Protect, ProtectNone) != ProtectNone:
		return setting.Errorf("privacy.protect", " is %.40q; expected example, node or none", p.Protect)
	case p != unprotected:
		return setting.Errorf("privacy",
			": epsilon and the other differential privacy settings protect nothing unless you set "+
				"protect: example")
	case !(p.Clip >= 0 && p.Clip <= 1e9):
		return setting.Errorf("privacy.clip", " is %v; expected 0 (no clipping) to 1e+09", p.Clip)
	case !a.Grid.AllowsClip(p.Clip):
		return setting.Errorf("privacy.clip",
			" is %v; expected at least %v (one step of the quantisation grid), or 0 for no clipping",
			p.Clip, a.Grid.Step())
	}
	a.Clip = s.Privacy.Clip
	return nil
}

// applyDPSGD sets up DP-SGD, which clips gradients rather than updates. Clipped gradients are
// small, so DP-SGD has its own default learning rate.
func (s *Settings) applyDPSGD(a *Algorithm) error {
	p, l := s.Privacy, s.Local
	a.Privacy = p
	if p.Clip > 0 && l.LearningRate == 0 && l.Optimiser == (model.Optimiser{}) {
		a.Local.Rate = mechanism.DefaultLearningRate(p)
	}
	if _, oneStep := a.Strategy.(FedSGD); oneStep && p.Steps != 1 {
		return setting.Errorf("privacy.steps", " is %d, but fedsgd requires 1", p.Steps)
	}
	return nil
}
