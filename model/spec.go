package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/model/internal/catalogue"
	"choir.example/model/internal/families"
	"choir.example/model/internal/losses"
	"choir.example/model/internal/nn"
)

// Spec describes an architecture: a directed acyclic graph of layers in topological order, the
// shape of an example, and a loss. It is plain data with the same form in JSON and YAML. Compile
// checks it and returns a Network.
type Spec nn.Spec

// LayerSpec describes one layer. Each kind of layer accepts only some of the fields, and setting
// any other field is an error. The function [Kinds] lists the accepted fields.
// See [choir.example/model/internal/nn.LayerSpec].
type LayerSpec = nn.LayerSpec

// SpecError describes an error in an architecture and where it occurs.
// See [choir.example/model/internal/nn.SpecError].
type SpecError = nn.SpecError

// Compile validates the architecture and builds a Network from it. Its errors name the layer and
// wrap a SpecError.
func (s Spec) Compile() (*Network, error) {
	c, err := families.Compile(nn.Spec(s))
	if err != nil {
		return nil, fmt.Errorf("model: %w", err)
	}
	return newNetwork(c), nil
}

// Half returns a narrower architecture, in which every layer except the last is half as wide.
func (s Spec) Half() Spec { return Spec(catalogue.Half(nn.Spec(s))) }

// Kinds lists the kinds of layers and the fields that each kind accepts. An example entry is "dense
// (units, activation)". The entries omit the common fields "name", "kind" and "from".
func Kinds() []string {
	kinds := families.Kinds()
	// Omit external models and trees, because users cannot write them in an architecture's list of
	// layers.
	delete(kinds, ExternalName)
	delete(kinds, TreesName)
	names := slices.Sorted(maps.Keys(kinds))
	for i, name := range names {
		if fields := kinds[name]; fields != "" {
			names[i] += " (" + strings.ReplaceAll(fields, " ", ", ") + ")"
		}
	}
	return names
}

// Losses returns the names of the supported losses.
func Losses() []string { return losses.Names() }

// WindowOutputs is the number of outputs of a model with a prediction interval: the value and the
// interval's two bounds.
const WindowOutputs = losses.WindowOutputs

// WindowLoss returns the name of the loss that trains a value together with a prediction interval
// between two quantiles, such as "window 0.1 0.9".
func WindowLoss(low, high float64) string { return losses.WindowLoss(low, high) }
