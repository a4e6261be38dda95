package fedavg

import (
	"cmp"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// Privacy says what protects a node's update: the section privacy of a job's file.
// docs/explanation/differential-privacy.md explains its keys and the promise.
type Privacy = mechanism.Privacy

// Values of Privacy.Protect.
const (
	ProtectNone    = mechanism.None
	ProtectExample = mechanism.Example
)

// UpdatesMasked is the value of Privacy.Updates that switches secure aggregation on.
const UpdatesMasked = mechanism.Masked

// NoColluders is the value of Privacy.Colluders for none, because 0 stands for the default.
const NoColluders = mechanism.NoColluders

// applyPrivacy gives an algorithm with a strategy and a grid its protection. It does not check the
// settings of the noise.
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
		return setting.Errorf("privacy.mechanism", " %.40q, want none", p.Mechanism)
	case p.Protects():
		return s.applyDPSGD(a)
	case cmp.Or(p.Protect, ProtectNone) != ProtectNone:
		return setting.Errorf("privacy.protect", " is %.40q, want example or none", p.Protect)
	case p != unprotected:
		return setting.Errorf("privacy",
			": epsilon and the keys beside it protect nothing without protect: example")
	case !(p.Clip >= 0 && p.Clip <= 1e9):
		return setting.Errorf("privacy.clip", " is %v, want 0, for none, to 1e+09", p.Clip)
	case !a.Grid.AllowsClip(p.Clip):
		return setting.Errorf("privacy.clip",
			" is %v, want at least one step of the grid, %v, or 0 for none", p.Clip, a.Grid.Step())
	}
	a.Clip = s.Privacy.Clip
	return nil
}

// applyDPSGD sets up DP-SGD, which clips gradients and not updates. Clipped gradients are
// short, so it has a usual learning rate of its own.
func (s *Settings) applyDPSGD(a *Algorithm) error {
	p, l := s.Privacy, s.Local
	a.Privacy = p
	if p.Clip > 0 && l.LearningRate == 0 && l.Optimiser == (model.Optimiser{}) {
		a.Local.Rate = mechanism.DefaultLearningRate(p)
	}
	if _, oneStep := a.Strategy.(FedSGD); oneStep && p.Steps != 1 {
		return setting.Errorf("privacy.steps", " is %d, and fedsgd takes 1", p.Steps)
	}
	return nil
}
