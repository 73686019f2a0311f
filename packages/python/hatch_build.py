"""The build hook that puts the engine into the wheel, and tags the wheel with its platform."""

import os
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class EngineHook(BuildHookInterface[Any]):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        engine = os.environ.get("HOLDFAST_ENGINE_DIRECTORY")
        platform = os.environ.get("HOLDFAST_WHEEL_PLATFORM")
        if not engine or not platform:
            raise SystemExit(
                "holdfast-kafka cannot be installed from its sources: build the wheel with "
                '"npm run artifacts -- wheel" on Linux or macOS, and install that.'
            )
        build_data["force_include"][engine] = "holdfast_kafka/engine"
        build_data["pure_python"] = False
        build_data["tag"] = f"py3-none-{platform}"
