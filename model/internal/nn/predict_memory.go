package nn

// PredictorBytes estimates the memory that a predictor needs for its own copy of the weights. The
// estimate is for NewInt8Predictor if `int8` is true, and for Pack otherwise.
func (n *Network) PredictorBytes(int8 bool) (bytes int64) {
	for i := range n.nodes {
		size := int64(n.nodes[i].size())
		if int8 {
			bytes += int8Copy(n.nodes[i].layer, size)
		} else {
			bytes += packedCopy(n.nodes[i].layer, size)
		}
	}
	return bytes
}

func int8Copy(l layer, parameters int64) int64 {
	switch l.(type) {
	case *dense, *conv, *recurrent:
		return parameters
	case *embedding, *embeddingBag:
		return 0
	}
	return 4 * parameters
}

func packedCopy(l layer, parameters int64) int64 {
	switch l := l.(type) {
	case *dense:
		if l.weights() > predictValues {
			return 4 * parameters
		}
	case *conv:
		if shape, gains := l.winograd(); gains {
			return shape.WinogradBytes()
		}
		return 4 * parameters
	}
	return 0
}

// WorkspaceBytes estimates the size of the buffers for one call to Predict. It counts four buffers:
// a layer's input, its output, one parallel branch and temporary values.
func (n *Network) WorkspaceBytes() int64 {
	return 4 * 4 * int64(n.predictBatch()) * int64(n.widestOutput())
}
