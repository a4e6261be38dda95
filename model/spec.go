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

// LayerSpec describes one layer. Kinds says which fields a kind takes; any other field is an error.
type LayerSpec = nn.LayerSpec

// SpecError says what is wrong with an architecture, and in which part.
type SpecError = nn.SpecError

// Compile checks the architecture and makes a Network from it. Its errors name the layer, and wrap
// a SpecError.
func (s Spec) Compile() (*Network, error) {
	c, err := families.Compile(nn.Spec(s))
	if err != nil {
		return nil, fmt.Errorf("model: %w", err)
	}
	return newNetwork(c), nil
}

// Half returns the architecture with all layers but the last half as wide.
func (s Spec) Half() Spec { return Spec(catalogue.Half(nn.Spec(s))) }

// Kinds lists the kinds of layers, each with the fields that it takes beside name, kind and from,
// as in "dense (units, activation)".
func Kinds() []string {
	kinds := families.Kinds()
	delete(kinds, ExternalName) // no list of layers has these
	delete(kinds, TreesName)
	names := slices.Sorted(maps.Keys(kinds))
	for i, name := range names {
		if fields := kinds[name]; fields != "" {
			names[i] += " (" + strings.ReplaceAll(fields, " ", ", ") + ")"
		}
	}
	return names
}

// Losses lists the losses by name.
func Losses() []string { return losses.Names() }

// WindowOutputs is the number of outputs of a model with a window: the value, and both ends.
const WindowOutputs = losses.WindowOutputs

// WindowLoss returns the name of the loss for a number and two of its quantiles, such as
// "window 0.1 0.9".
func WindowLoss(low, high float64) string { return losses.WindowLoss(low, high) }
