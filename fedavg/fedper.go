package fedavg

import (
	"cmp"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/model"
)

// Personal is a Strategy in which each node predicts with its own personal model.
type Personal interface {
	Strategy
	// Personal turns l.Params, which starts as a copy of l.Global, into the node's personal model.
	Personal(l *Local) error
}

// fedPer applies FedAvg to some layers and keeps the other, personal layers on each node
// (Arivazhagan et al. 2019, "Federated Learning with Personalization Layers", Algorithms 1 and 2).
// A node trains all layers, but sends a zero delta for the personal ones, so they never change in
// the global model. The node stores its personal layers as their difference from the global model.
type fedPer struct {
	FedAvg
	Layers []string // names of the personal layers
	Last   int      // number of final trainable layers that are personal
}

// Needs implements Strategy.
func (f fedPer) Needs() Needs { return Needs{Uniform: f.Uniform, Memory: 1} }

// Personal implements Personal.
func (f fedPer) Personal(l *Local) error {
	layers, err := f.personalRanges(l.Network)
	for _, r := range layers {
		for i := r.From; i < r.To; i++ {
			l.Params[i] = l.Global[i] + l.Memory[0][i]
		}
	}
	return err
}

// Local implements Strategy.
func (f fedPer) Local(l *Local) error {
	layers, err := f.personalRanges(l.Network)
	if err := cmp.Or(err, f.Personal(l)); err != nil {
		return err
	}
	if err := f.FedAvg.Local(l); err != nil {
		return err
	}
	for _, r := range layers {
		for i := r.From; i < r.To; i++ {
			l.Memory[0][i], l.Params[i] = l.Params[i]-l.Global[i], l.Global[i]
		}
	}
	return nil
}

// Check returns an error if a named layer does not exist, or if no layer or every layer is
// personal. It also rejects logit adjustment, because personal layers should learn their node's
// class frequencies.
func (f fedPer) Check(a *Algorithm) error {
	if a.Local.LogitAdjustment {
		return setting.Errorf("local.logit_adjustment",
			" cannot be used with fedper, because it would stop the personal layers from learning each "+
				"node's class frequencies")
	}
	_, err := f.personalRanges(a.trainedNetwork())
	return err
}

// personalRanges returns the parameter ranges of the personal layers.
func (f fedPer) personalRanges(n *model.Network) ([]model.Range, error) {
	all := slices.DeleteFunc(n.Layers(),
		func(l model.LayerInfo) bool { return l.Parameters == 0 || l.Frozen })
	var known []string
	for _, l := range all {
		known = append(known, l.Name)
	}
	for _, name := range f.Layers {
		if !slices.Contains(known, name) {
			return nil, setting.Errorf("strategy.personal", ": there is no layer %.40q; choose from %s",
				name,
				strings.Join(known, ", "))
		}
	}
	var personal []model.Range
	at := 0
	for i, l := range all {
		if i >= len(all)-f.Last || slices.Contains(f.Layers, l.Name) {
			personal = append(personal, model.Range{From: at, To: at + l.Parameters})
		}
		at += l.Parameters
	}
	if len(personal) == 0 || len(personal) == len(all) {
		return nil, setting.Errorf("strategy",
			": %d of the %d layers with parameters are personal; expected 1 to %d; set personal_last, or "+
				"set personal to some of these layers: %s",
			len(personal), len(all), len(all)-1, strings.Join(known, ", "))
	}
	return personal, nil
}
