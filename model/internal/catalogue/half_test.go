package catalogue

import (
	"fmt"
	"slices"
	"testing"

	"choir.example/model/internal/nn"
)

// vision builds torchvision's networks, with their batch norms folded into the preceding layers.
type vision struct{ builder }

func newVision() *vision {
	return &vision{builder{spec: nn.Spec{Input: []int{224, 224, 3},
		Layers: []nn.LayerSpec{{Name: "pixels", Kind: "scale", Frozen: true}}}}}
}

// then adds a layer and returns its name.
func (v *vision) then(l nn.LayerSpec, from ...string) string {
	l.From = from
	v.add(l)
	return v.nameLast(fmt.Sprint("l", len(v.spec.Layers)))
}

func (v *vision) conv(filters, kernel, stride, groups int, act string, from ...string) string {
	l := nn.LayerSpec{Kind: "conv", Filters: filters, Kernel: kernel, Stride: stride,
		Padding: kernel / 2, Groups: groups}
	if nn.Fusable(act) {
		l.Activation = act
		return v.then(l, from...)
	}
	v.then(l, from...)
	return v.then(nn.LayerSpec{Kind: "activation", Activation: act})
}

func (v *vision) pool() string {
	return v.then(nn.LayerSpec{Kind: "maxpool", Kernel: 3, Stride: 2, Padding: 1})
}

func (v *vision) end() nn.Spec {
	v.add(nn.LayerSpec{Kind: "globalpool"})
	v.addClassifier(1000)
	return v.spec
}

func resNet18() nn.Spec {
	v := newVision()
	v.conv(64, 7, 2, 1, "relu")
	x := v.pool()
	for block := range 8 {
		width, stride, skip := 64<<(block/2), 1, x
		if block > 0 && block%2 == 0 {
			stride, skip = 2, v.conv(width, 1, 2, 1, "", x)
		}
		v.conv(width, 3, stride, 1, "relu", x)
		v.then(nn.LayerSpec{Kind: "add"}, v.conv(width, 3, 1, 1, ""), skip)
		x = v.then(nn.LayerSpec{Kind: "activation", Activation: "relu"})
	}
	return v.end()
}

// invertedResiduals returns a network of MobileNet v2 blocks. If act is hardswish, the blocks also
// have the gates of MobileNet v3.
func invertedResiduals(act string) nn.Spec {
	v := newVision()
	x, width := v.conv(32, 3, 2, 1, act), 32
	for _, stage := range [][4]int{{1, 16, 1, 1}, {6, 24, 2, 2}, {6, 32, 3, 2}, {6, 64, 4, 2},
		{6, 96, 3, 1}, {6, 160, 3, 2}, {6, 320, 1, 1}} {
		for block, stride := 0, stage[3]; block < stage[2]; block, stride = block+1, 1 {
			wide := width * stage[0]
			v.conv(wide, 1, 1, 1, act)
			y := v.conv(wide, 5, stride, wide, act)
			if act == "hardswish" {
				v.add(nn.LayerSpec{Kind: "globalpool"})
				v.dense(wide/4, "relu")
				gate := v.then(nn.LayerSpec{Kind: "dense", Units: wide, Activation: "hardsigmoid"})
				v.then(nn.LayerSpec{Kind: "multiply"}, y, gate)
			}
			y = v.conv(stage[1], 1, 1, 1, "")
			if block > 0 {
				y = v.then(nn.LayerSpec{Kind: "add"}, x, y)
			}
			x, width = y, stage[1]
		}
	}
	v.conv(1280, 1, 1, 1, act)
	return v.end()
}

func shuffleNetV2() nn.Spec {
	v := newVision()
	v.conv(24, 3, 2, 1, "relu")
	x, width := v.pool(), 24
	for stage, blocks := range []int{4, 8, 4} {
		for block := range blocks {
			half, stride, left, right := 58<<stage, 2, "", x
			if block == 0 {
				v.conv(width, 3, 2, width, "", x)
				left = v.conv(half, 1, 1, 1, "relu")
			} else {
				stride, left = 1, v.then(nn.LayerSpec{Kind: "channels", Spans: [][]int{{0, half}}}, x)
				right = v.then(nn.LayerSpec{Kind: "channels", Spans: [][]int{{half, width}}}, x)
			}
			v.conv(half, 1, 1, 1, "relu", right)
			v.conv(half, 3, stride, half, "")
			v.then(nn.LayerSpec{Kind: "concat"}, left, v.conv(half, 1, 1, 1, "relu"))
			x, width = v.then(nn.LayerSpec{Kind: "shuffle", Groups: 2}), 2*half
		}
	}
	v.conv(1024, 1, 1, 1, "relu")
	return v.end()
}

// These networks fit within the size limits at 224×224×3, including for training, and each has a
// student.
func TestVisionNetworksAndTheirHalves(t *testing.T) {
	for name, s := range map[string]nn.Spec{"resnet": resNet18(), "shufflenet": shuffleNetV2(),
		"mobilenet": invertedResiduals("relu6"), "gated mobilenet": invertedResiduals("hardswish")} {
		t.Run(name, func(t *testing.T) {
			whole, half := compile(t, s), Half(s)
			if err := whole.CheckBatch(32); err != nil {
				t.Error(err)
			}
			if n := compile(t, half); n.Outputs() != 1000 || n.Size() > whole.Size()*2/5 {
				t.Errorf("the half has %d outputs, and %d of %d parameters", n.Outputs(), n.Size(), whole.Size())
			}
			if half.Layers[0].Frozen || compile(t, s).Size() != whole.Size() {
				t.Error("the half is frozen, or the whole has changed")
			}
		})
	}
}

func TestHalfKeepsWidthsThatMustStay(t *testing.T) {
	s := nn.Spec{Input: []int{6}, Loss: "squared", Layers: []nn.LayerSpec{
		{Name: "x", Kind: "scale"}, {Kind: "dense", Units: 8}, {Name: "y", Kind: "dense", Units: 6},
		{Kind: "add", From: []string{"x", "y"}}, {Kind: "dense", Units: 10}, {Kind: "dense", Units: 4},
		{Kind: "scale"},
	}}
	var got []int
	for _, l := range compile(t, Half(s)).Layers() {
		got = append(got, l.Output[0])
	}
	if want := []int{6, 4, 6, 6, 5, 4, 4}; !slices.Equal(got, want) {
		t.Errorf("widths %v, want %v", got, want)
	}
}
