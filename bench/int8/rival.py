"""Times onnxruntime's int8 all-MiniLM-L6-v2 on one thread.

Each line of the input is a JSON list of texts. The answer is the CPU time, in nanoseconds, of
tokenising and running them one by one. Pooling is left out, in onnxruntime's favour.
"""
import json
import sys
import time

import numpy as np
import onnxruntime
from huggingface_hub import hf_hub_download, snapshot_download
from tokenizers import Tokenizer


def main() -> None:
    folder = snapshot_download(
        "sentence-transformers/all-MiniLM-L6-v2", allow_patterns=["*.json", "model.safetensors"]
    )
    tokenizer = Tokenizer.from_file(f"{folder}/tokenizer.json")
    tokenizer.no_padding()
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = options.inter_op_num_threads = 1
    file = hf_hub_download("Xenova/all-MiniLM-L6-v2", "onnx/model_quantized.onnx")
    session = onnxruntime.InferenceSession(file, options, providers=["CPUExecutionProvider"])
    print(json.dumps({"Folder": folder, "Version": onnxruntime.__version__}), flush=True)
    ones, zeros = np.ones((1, 512), np.int64), np.zeros((1, 512), np.int64)
    for line in sys.stdin:
        texts = json.loads(line)
        start = time.process_time_ns()
        for text in texts:
            ids = np.array([tokenizer.encode(text).ids], np.int64)
            n = ids.shape[1]
            session.run(
                None,
                {"input_ids": ids, "attention_mask": ones[:, :n], "token_type_ids": zeros[:, :n]},
            )
        print(time.process_time_ns() - start, flush=True)


if __name__ == "__main__":
    main()
