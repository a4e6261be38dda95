package samples

import (
	"fmt"
	"math"
	"math/rand/v2"

	"choir.example/internal/data/datasets"
)

// FedProxSynthetic generates the data set Synthetic(alpha, beta) of Li et al. 2020, "Federated
// Optimization in Heterogeneous Networks", §5.1, as implemented in the paper's repository.
//
// There are 30 devices with lognormal(4, 2) + 50 examples each. An example has 60 features, and
// feature j has variance j^-1.2 around the device's mean. The device's linear model assigns the
// example to one of 10 classes. The last tenth of each device's examples, rounded up, is used for
// testing. The result `owners` holds the device of each example.
//
// `alpha` is the standard deviation between the devices' models, and `beta` is the standard
// deviation between their feature means. If `iid` is true, all devices share one model and have
// mean 0. The random numbers depend on `seed` and differ from those of other implementations.
func FedProxSynthetic(
	alpha, beta float64, iid bool, seed uint64,
) (train, test datasets.Set, owners Owners, err error) {
	if !(alpha >= 0 && alpha <= 1000) || !(beta >= 0 && beta <= 1000) {
		return datasets.Set{}, datasets.Set{}, Owners{},
			fmt.Errorf("synthetic(%v, %v): alpha and beta must each be between 0 and 1000", alpha, beta)
	}
	rng := rand.New(rand.NewPCG(seed, 0x73796e7468657469))
	train = datasets.Set{Input: []int{syntheticWidth}, Targets: 1, Classes: syntheticClasses}
	test = train
	shared := drawLinear(0, rng)
	for device := range syntheticDevices {
		n := int(min(math.Exp(4+2*rng.NormFloat64()), 1e6)) + 50
		own, mean := shared, make([]float64, syntheticWidth)
		if !iid {
			own = drawLinear(alpha*rng.NormFloat64(), rng)
			center := beta * rng.NormFloat64()
			for j := range mean {
				mean[j] = center + rng.NormFloat64()
			}
		}
		for i := range n {
			x, y := own.example(mean, rng)
			to := &test
			if i < n*9/10 {
				to = &train
				owners.Train = append(owners.Train, int32(device))
			} else {
				owners.Test = append(owners.Test, int32(device))
			}
			to.X, to.Y = append(to.X, x...), append(to.Y, float32(y))
		}
	}
	return train, test, owners, nil
}

const syntheticDevices, syntheticWidth, syntheticClasses = 30, 60, 10

// linearModel is the linear classifier that assigns classes to a device's examples.
type linearModel struct {
	weights [syntheticClasses][syntheticWidth]float64
	biases  [syntheticClasses]float64
}

// drawLinear returns a random linear model. Its weights and biases are normally distributed, with
// the given mean and standard deviation 1.
func drawLinear(mean float64, rng *rand.Rand) *linearModel {
	m := &linearModel{}
	for c := range m.weights {
		m.biases[c] = mean + rng.NormFloat64()
		for j := range m.weights[c] {
			m.weights[c][j] = mean + rng.NormFloat64()
		}
	}
	return m
}

// example draws an example and its class.
func (m *linearModel) example(mean []float64, rng *rand.Rand) (x []float32, class int) {
	x, top := make([]float32, syntheticWidth), math.Inf(-1)
	for j := range x {
		x[j] = float32(mean[j] + math.Pow(float64(j+1), -.6)*rng.NormFloat64())
	}
	for c := range m.weights {
		score := m.biases[c]
		for j, w := range m.weights[c] {
			score += w * float64(x[j])
		}
		if score > top {
			class, top = c, score
		}
	}
	return x, class
}

// Blobs generates examples for tests and quick experiments. Each class is a Gaussian cluster with
// standard deviation 1. The coordinates of the cluster centres are drawn from a normal distribution
// with standard deviation `apart`. Examples cycle through the classes. All sizes must be at least
// 1, and there must be at least two classes.
func Blobs(examples, features, classes int, apart float64, seed uint64) (datasets.Set, error) {
	if examples < 1 || features < 1 || classes < 2 || classes > maxClasses ||
		examples > 1<<30/features || !(apart >= 0 && apart <= 1e6) {
		return datasets.Set{}, fmt.Errorf("blobs: invalid parameters: %d examples, %d features, %d "+
			"classes, separation %v", examples, features, classes, apart)
	}
	rng := rand.New(rand.NewPCG(seed, 0x626c6f6273))
	centers := make([]float64, classes*features)
	for i := range centers {
		centers[i] = apart * rng.NormFloat64()
	}
	s := datasets.Set{X: make([]float32, 0, examples*features), Y: make([]float32, 0, examples),
		Input: []int{features}, Targets: 1, Classes: classes}
	for i := range examples {
		class := i % classes
		for _, c := range centers[class*features:][:features] {
			s.X = append(s.X, float32(c+rng.NormFloat64()))
		}
		s.Y = append(s.Y, float32(class))
	}
	return s, nil
}
