"""The outcomes of the scenarios on Apache Kafka, one JSON file for each in the folder `golden`."""

import json
import re
from pathlib import Path

FOLDER = Path(__file__).with_name("golden")


def load():
    """The outcomes by the names of their scenarios."""
    outcomes = (json.loads(path.read_bytes()) for path in FOLDER.glob("*/*.json"))
    return {outcome["scenario"]: outcome for outcome in outcomes}


def store(outcome):
    name = re.sub(r"[^A-Za-z0-9_.-]+", "_", outcome["scenario"]).strip("_")
    path = FOLDER / outcome["area"] / f"{name}.json"
    path.parent.mkdir(exist_ok=True)
    path.write_text(json.dumps(outcome, indent=1, ensure_ascii=False) + "\n", encoding="utf-8")
