package nn

import "choir.example/model/kernel"

// patchGrid describes how a square kernel slides over some channels of an image: the rows of a
// matrix product. An example's image is height × width × channels.
type patchGrid struct {
	height, width, channels   int
	firstChannel, numChannels int // first channel that it reads, and their number
	kernel, stride, padding   int
	perRow                    int // windows that share a row of a product
}

// columnMajorImage is an image, or its gradient, in the form that products read and write: padded,
// and ordered by columns. The part of a pixel column under a window is then contiguous, and these
// parts are equally spaced. So windows are rows of a matrix that consists of blocks, and a
// convolution is one product with the weights. im2col would copy every value kernel² times instead.
type columnMajorImage struct {
	data        []float32
	column, row int // distance from a pixel to its right and lower neighbour
}

// isPointwise reports whether a window is a single pixel, which needs no turned image.
func (v patchGrid) isPointwise() bool { return v.kernel == 1 && v.padding == 0 }

// block is the number of values that a window reads from a pixel column.
func (v patchGrid) block() int { return v.kernel * v.numChannels }

// column is the number of values in a column of a turned image.
func (v patchGrid) column() int { return (v.height + 2*v.padding) * v.numChannels }

// size is the number of values in a turned image; 0 if none is needed.
func (v patchGrid) size() int {
	if v.isPointwise() {
		return 0
	}
	return (v.width + 2*v.padding) * v.column()
}

// view returns the view of a turned image that is stored in dst, or of image itself.
func (v patchGrid) view(dst, image []float32) columnMajorImage {
	if v.isPointwise() {
		return columnMajorImage{image[v.firstChannel:], v.channels, v.width * v.channels}
	}
	return columnMajorImage{dst[:v.size()], v.column(), v.numChannels}
}

// inner is the part of a turned image without its padding, row by row.
func (v patchGrid) inner(t []float32) kernel.Grid {
	return kernel.Grid{Data: t[v.at(0, 0):], Row: v.numChannels, Column: v.column()}
}

// slice is the part of an image with the channels that the window reads.
func (v patchGrid) slice(image []float32) kernel.Grid {
	return kernel.Grid{Data: image[v.firstChannel:], Row: v.width * v.channels, Column: v.channels}
}

// toColumnMajor writes the image to dst, which has length size, in turned form.
func (v patchGrid) toColumnMajor(dst, image []float32) columnMajorImage {
	t := v.view(dst, image)
	if v.isPointwise() {
		return t
	}
	if v.padding > 0 {
		clear(t.data)
	}
	to := v.inner(t.data)
	if v.channels == 1 {
		kernel.Transpose(kernel.Matrix{Data: to.Data, Stride: to.Column},
			kernel.Matrix{Data: image, Stride: v.width}, v.height, v.width)
	} else {
		kernel.Move(to, v.slice(image), v.height, v.width, v.numChannels, false)
	}
	return t
}

// fromColumnMajor writes a turned gradient to that of the image, or adds it.
func (v patchGrid) fromColumnMajor(image []float32, t columnMajorImage, add bool) {
	kernel.Move(v.slice(image), v.inner(t.data), v.height, v.width, v.numChannels, add)
}

// at is the index of pixel x, y in a turned image.
func (v patchGrid) at(x, y int) int {
	return (x+v.padding)*v.column() + (y+v.padding)*v.numChannels
}

// rows returns the windows of the first row of the output as rows of a matrix, perRow windows in
// each. The next rows lie stride pixels further down.
func (v patchGrid) rows(t columnMajorImage) kernel.Strided {
	return kernel.Strided{Data: t.data, Row: v.perRow * v.stride * t.column, Column: 1,
		Block: v.block(), Jump: t.column}
}

// all returns all windows of an output with the given size.
func (v patchGrid) all(t columnMajorImage, rows, columns int) kernel.Windows {
	return kernel.Windows{Data: t.data, Lines: rows, Columns: columns, Down: v.stride * t.row,
		Right: v.stride * t.column, Blocks: v.kernel, Block: v.block(), Jump: t.column}
}

// values returns one column of all windows as a matrix, with a row for each value and the windows
// in order.
func (v patchGrid) values(t columnMajorImage, column, columns int) kernel.Strided {
	return kernel.Strided{Data: t.data[column*t.column:], Row: 1,
		Column: v.perRow * v.stride * t.column, Block: columns, Jump: v.stride * t.row}
}
