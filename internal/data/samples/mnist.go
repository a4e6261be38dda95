package samples

import (
	"fmt"
	"io"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

// FashionMNIST reads Fashion-MNIST (Xiao et al. 2017) from its four IDX files in dir. It can also
// read any other data set with the same file names. The files may have a .gz suffix. Images have
// the shape height × width × 1, and pixel values are divided by 255. Classes are 0 to 9.
func FashionMNIST(dir string) (train, test datasets.Set, err error) {
	if train, err = imageSet(dir, "train", 10); err != nil {
		return datasets.Set{}, datasets.Set{}, err
	}
	if test, err = imageSet(dir, "t10k", 10); err != nil {
		return datasets.Set{}, datasets.Set{}, err
	}
	if train.Input[0] != test.Input[0] || train.Input[1] != test.Input[1] {
		return datasets.Set{}, datasets.Set{}, fmt.Errorf("%s: training images have the shape %v, but "+
			"test images have the shape %v", dir, train.Input, test.Input)
	}
	return train, test, nil
}

// WhichMNIST returns "mnist" or "fashion-mnist" for a training set. The two have the same file
// names and shapes, but only Fashion-MNIST has exactly 6,000 images per class. It returns "" if the
// set does not have 60,000 examples.
func WhichMNIST(train *datasets.Set) string {
	var of [10]int
	for _, y := range train.Y {
		of[int(y)]++
	}
	switch {
	case of == [10]int{6000, 6000, 6000, 6000, 6000, 6000, 6000, 6000, 6000, 6000}:
		return "fashion-mnist"
	case len(train.Y) == 60_000:
		return "mnist"
	}
	return ""
}

// maxImageValues is the maximum total number of pixels in a file, which is 2 GiB as float32.
const maxImageValues = 1 << 29

// imageSet reads the images and labels of one split. `part` is the prefix of the split's file
// names, such as "train".
func imageSet(dir, part string, classes int) (datasets.Set, error) {
	s := datasets.Set{Targets: 1, Classes: classes}
	err := readMaybeGzip(dir, part+"-images-idx3-ubyte", func(_ string, r io.Reader) (err error) {
		x, err := readers.OpenIDX("images", r, 0x803, 3)
		if err != nil {
			return err
		}
		s.Input = []int{x.Size[1], x.Size[2], 1}
		if x.Size[0] < 1 || x.Size[1] < 1 || x.Size[2] < 1 || x.Size[1] > schemas.MaxPixels ||
			x.Size[2] > schemas.MaxPixels || x.Size[0] > maxImageValues/(x.Size[1]*x.Size[2]) {
			return fmt.Errorf("unsupported size: %d images of %d × %d pixels; the data set is empty or "+
				"too large", x.Size[0], x.Size[1], x.Size[2])
		}
		s.X, err = x.Scaled(x.Size[1]*x.Size[2], 1./255)
		return err
	})
	if err != nil {
		return datasets.Set{}, err
	}
	images := len(s.X) / s.Values()
	err = readMaybeGzip(dir, part+"-labels-idx1-ubyte", func(_ string, r io.Reader) (err error) {
		y, err := readers.OpenIDX("labels", r, 0x801, 1)
		if err != nil {
			return err
		}
		if y.Size[0] != images {
			return fmt.Errorf("the file has %d labels, but there are %d images", y.Size[0], images)
		}
		if s.Y, err = y.Scaled(1, 1); err != nil {
			return err
		}
		for i, v := range s.Y {
			if int(v) >= classes {
				return fmt.Errorf("label %d is %v; expected 0 to %d", i+1, v, classes-1)
			}
		}
		return nil
	})
	return s, err
}
