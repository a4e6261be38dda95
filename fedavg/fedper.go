package fedavg

import (
	"cmp"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/model"
)

// Personal is a Strategy whose nodes predict with models of their own.
type Personal interface {
	Strategy
	// Personal turns l.Params, which starts equal to Global, into the node's own model.
	Personal(l *Local) error
}

// FedPer is FedAvg for some layers, while the others stay on each node (Arivazhagan et al. 2019,
// "Federated Learning with Personalization Layers", Algorithms 1 and 2). A node trains all layers,
// but sends a delta of zero for the personal ones. It remembers them as the difference to the
// global model, in which these layers never change.
type FedPer struct {
	FedAvg
	Layers []string // names of layers that are personal
	Last   int      // number of last layers that are personal, counting those that are trained
}

// Needs implements Strategy.
func (f FedPer) Needs() Needs { return Needs{Uniform: f.Uniform, Memory: 1} }

// Personal implements Personal.
func (f FedPer) Personal(l *Local) error {
	layers, err := f.personalRanges(l.Network)
	for _, r := range layers {
		for i := r.From; i < r.To; i++ {
			l.Params[i] = l.Global[i] + l.Memory[0][i]
		}
	}
	return err
}

// Local implements Strategy.
func (f FedPer) Local(l *Local) error {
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
// personal. It refuses logit adjustment, because personal layers should learn how frequent classes
// are on their node.
func (f FedPer) Check(a *Algorithm) error {
	if a.Local.LogitAdjustment {
		return setting.Errorf("local.logit_adjustment",
			" is not for fedper, whose nodes predict with layers of their own")
	}
	_, err := f.personalRanges(a.trainedNetwork())
	return err
}

// personalRanges returns the parameter ranges of the personal layers.
func (f FedPer) personalRanges(n *model.Network) ([]model.Range, error) {
	all := slices.DeleteFunc(n.Layers(),
		func(l model.LayerInfo) bool { return l.Parameters == 0 || l.Frozen })
	var known []string
	for _, l := range all {
		known = append(known, l.Name)
	}
	for _, name := range f.Layers {
		if !slices.Contains(known, name) {
			return nil, setting.Errorf("strategy.personal", ": there is no layer %.40q, want some of %s",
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
			": %d of %d layers with parameters are personal, want 1 to %d; set personal_last, or list some of %s in personal",
			len(personal), len(all), len(all)-1, strings.Join(known, ", "))
	}
	return personal, nil
}
