package nn

import "choir.example/internal/kernel"

// patchGrid describes the windows of a convolution. A window is the image patch under one position
// of a square kernel. It may cover only some of the image's channels. The windows are used as the
// rows of a matrix, to compute the convolution as a matrix product. An image has the shape height ×
// width × channels.
type patchGrid struct {
	height, width, channels   int
	firstChannel, numChannels int // range of channels that the kernel reads
	kernel, stride, padding   int
	// number of adjacent windows that share one row of the matrix product
	perRow int
}

// columnMajorImage is a padded image, or its gradient, stored in column-major order. In this
// layout, each pixel column of a convolution window is contiguous, and the window's columns are
// equally spaced. The windows can therefore be read in place as the rows of a strided matrix. A
// convolution is then one product of that matrix with the weights. The usual method, im2col, would
// instead copy every value kernel² times.
type columnMajorImage struct {
	data []float32
	// `column` is the offset in `data` from a pixel to the pixel on its right. `row` is the offset
	// to the pixel below it.
	column, row int
}

// isPointwise reports whether the convolution has a 1×1 kernel and no padding. Such a convolution
// reads the image directly, without a column-major copy.
func (v patchGrid) isPointwise() bool { return v.kernel == 1 && v.padding == 0 }

// block returns the number of values in one pixel column of a window.
func (v patchGrid) block() int { return v.kernel * v.numChannels }

// column returns the number of values in one column of the padded column-major image.
func (v patchGrid) column() int { return (v.height + 2*v.padding) * v.numChannels }

// size returns the number of values in the column-major copy of an image, or 0 if no copy is
// needed.
func (v patchGrid) size() int {
	if v.isPointwise() {
		return 0
	}
	return (v.width + 2*v.padding) * v.column()
}

// view returns a columnMajorImage without copying any pixels. The result uses the memory of `dst`,
// or the memory of `image` if the kernel covers a single pixel.
func (v patchGrid) view(dst, image []float32) columnMajorImage {
	if v.isPointwise() {
		return columnMajorImage{image[v.firstChannel:], v.channels, v.width * v.channels}
	}
	return columnMajorImage{dst[:v.size()], v.column(), v.numChannels}
}

// inner returns a view of the column-major image t without its padding.
func (v patchGrid) inner(t []float32) kernel.Grid {
	return kernel.Grid{Data: t[v.at(0, 0):], Row: v.numChannels, Column: v.column()}
}

// slice returns a view of the image's channels that the kernel reads.
func (v patchGrid) slice(image []float32) kernel.Grid {
	return kernel.Grid{Data: image[v.firstChannel:], Row: v.width * v.channels, Column: v.channels}
}

// toColumnMajor copies the image to dst in padded column-major layout. dst must hold v.size()
// values.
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

// fromColumnMajor copies the column-major gradient t to `image`, which has the normal layout. If
// `add` is true, the gradient is added to the existing values instead.
func (v patchGrid) fromColumnMajor(image []float32, t columnMajorImage, add bool) {
	kernel.Move(v.slice(image), v.inner(t.data), v.height, v.width, v.numChannels, add)
}

// at returns the index of pixel (x, y) in the column-major image.
func (v patchGrid) at(x, y int) int {
	return (x+v.padding)*v.column() + (y+v.padding)*v.numChannels
}

// rows returns the convolution windows that produce the first row of the output image. They form a
// matrix with v.perRow windows in each matrix row. To get the windows for the next output row, move
// v.stride pixels down the input image.
func (v patchGrid) rows(t columnMajorImage) kernel.Strided {
	return kernel.Strided{Data: t.data, Row: v.perRow * v.stride * t.column, Column: 1,
		Block: v.block(), Jump: t.column}
}

// all returns a view of every kernel window in the image t. `rows` and `columns` are the height and
// width of the convolution's output.
func (v patchGrid) all(t columnMajorImage, rows, columns int) kernel.Windows {
	return kernel.Windows{Data: t.data, Lines: rows, Columns: columns, Down: v.stride * t.row,
		Right: v.stride * t.column, Blocks: v.kernel, Block: v.block(), Jump: t.column}
}

// values returns a view of the input values that one column of the convolution kernel covers. The
// view is a matrix. Each matrix column holds the values for one position of the kernel on the
// image.
func (v patchGrid) values(t columnMajorImage, column, columns int) kernel.Strided {
	return kernel.Strided{Data: t.data[column*t.column:], Row: 1,
		Column: v.perRow * v.stride * t.column, Block: columns, Jump: v.stride * t.row}
}
