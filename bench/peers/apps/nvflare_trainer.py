"""NVFlare's trainer. An Executor avoids the Client API's two fixed polls of 0.5 s."""

from typing import Any

import work
from nvflare.apis.dxo import DXO, DataKind, MetaKey, from_shareable
from nvflare.apis.executor import Executor


class Trainer(Executor):
    def execute(self, task_name: str, shareable: Any, fl_ctx: Any, abort_signal: Any) -> Any:
        trained = {name: work.train(w) for name, w in from_shareable(shareable).data.items()}
        meta = {MetaKey.NUM_STEPS_CURRENT_ROUND: 1}
        return DXO(DataKind.WEIGHTS, trained, meta).to_shareable()
