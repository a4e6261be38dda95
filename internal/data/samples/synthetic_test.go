package samples

import (
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/testutil/tier"
)

// There are 30 devices with at least 50 examples each, of which nine tenths are for training. The
// features vary around the device's means with the variances of the paper. All other numbers depend
// only on the seed.
func TestFedProxSynthetic(t *testing.T) {
	tier.Long.Require(t)
	for _, c := range []struct {
		alpha, beta float64
		iid         bool
	}{{0, 0, true}, {0, 0, false}, {1, 1, false}} {
		train, test, devices, err := FedProxSynthetic(c.alpha, c.beta, c.iid, 3)
		owners := devices.Train
		if err != nil || train.Values() != 60 || train.Classes != 10 || len(owners) != train.Len() ||
			len(train.X) != 60*train.Len() {
			t.Fatal(train.Len(), len(owners), err)
		}
		sizes := make([]int, 30)
		for _, o := range owners {
			sizes[o]++
		}
		held := 0
		for _, n := range sizes {
			all := (n*10 + 8) / 9 // smallest total whose nine tenths, rounded down, is n
			held += all - n
		}
		if minItems := slices.Min(sizes); minItems < 45 || test.Len() < held ||
			test.Len() > held+30 {
			t.Errorf("%+v: parts of %v, %d to test with", c, sizes, test.Len())
		}
		if !slices.IsSorted(owners) {
			t.Errorf("%+v: devices come in turns", c)
		}
		variances(t, train, owners, slices.Max(sizes))
	}
	a, _, _, _ := FedProxSynthetic(1, 1, false, 3)
	b, _, _, _ := FedProxSynthetic(1, 1, false, 3)
	other, _, _, _ := FedProxSynthetic(1, 1, false, 4)
	if !slices.Equal(a.X, b.X) || !slices.Equal(a.Y, b.Y) || slices.Equal(a.Y, other.Y) {
		t.Error("one seed gives one data set, another another")
	}
	for _, bad := range [][2]float64{{-1, 0}, {0, math.NaN()}, {1e9, 0}} {
		if _, _, _, err := FedProxSynthetic(bad[0], bad[1], false, 1); err == nil ||
			!strings.Contains(err.Error(), "must each be between 0 and 1000") {
			t.Errorf("%v: %v", bad, err)
		}
	}
}

// variances compares the variances of the largest device's features with j^-1.2. The variance of a
// sample of n normal values has a relative standard deviation of sqrt(2/n). Correct data is very
// unlikely to exceed the limit of six standard deviations, even with 60 features.
func variances(t *testing.T, s datasets.Set, owners []int32, limit int) {
	t.Helper()
	device := owners[0]
	for _, o := range owners {
		if n := count(owners, o); n == limit {
			device = o
			break
		}
	}
	for j := range 60 {
		var sum, squares, n float64
		for i, o := range owners {
			if o == device {
				v := float64(s.X[60*i+j])
				sum, squares, n = sum+v, squares+v*v, n+1
			}
		}
		mean := sum / n
		want := math.Pow(float64(j+1), -1.2)
		if got := squares/n - mean*mean; math.Abs(got/want-1) > 6*math.Sqrt(2/n) {
			t.Errorf("feature %d: variance %v over %v examples, want %v", j, got, n, want)
		}
	}
}

func count(list []int32, v int32) (n int) {
	for _, x := range list {
		if x == v {
			n++
		}
	}
	return n
}

// With iid the examples of all devices look alike: the means of the first feature are within five
// standard errors of 0. Without it they differ by more than 50.
func TestSyntheticDevicesDiffer(t *testing.T) {
	tier.Long.Require(t)
	for _, iid := range []bool{true, false} {
		train, _, devices, _ := FedProxSynthetic(1, 1, iid, 1)
		owners := devices.Train
		far := 0
		for device := range int32(30) {
			var sum, n float64
			for i, o := range owners {
				if o == device {
					sum, n = sum+float64(train.X[60*i]), n+1
				}
			}
			if math.Abs(sum/n)*math.Sqrt(n) > 5 {
				far++
			}
		}
		if iid && far > 0 || !iid && far < 15 {
			t.Errorf("iid %v: the means of %d devices are far from 0", iid, far)
		}
	}
}

func TestBlobs(t *testing.T) {
	s, err := Blobs(40_000, 3, 4, 5, 2)
	if err != nil || s.Len() != 40_000 || s.Classes != 4 || s.Y[5] != 1 {
		t.Fatalf("%d, %v", s.Len(), err)
	}
	var sum, squares float64
	for i := 2; i < 40_000; i += 4 {
		v := float64(s.X[3*i+1])
		sum, squares = sum+v, squares+v*v
	}
	if variance := squares/1e4 - sum*sum/1e8; math.Abs(variance-1) > .06 {
		t.Errorf("a cloud's variance %v, want 1", variance)
	}
	for _, bad := range [][3]int{{0, 1, 2}, {1, 0, 2}, {1, 1, 1}, {1 << 30, 2, 2}} {
		if _, err := Blobs(bad[0], bad[1], bad[2], 1, 1); err == nil {
			t.Errorf("%v is taken", bad)
		}
	}
}
