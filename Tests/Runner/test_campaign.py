"""`make campaign` keeps one row of totals for each model."""

import re
import subprocess
import sys

from testkit.paths import ROOT

PAGE = (ROOT / "Tools/Simulate/CAMPAIGNS.md").read_text()


def campaign(folder, model, hours, failing_block=0):
    """Runs a campaign in which each block of eight seeds simulates an hour. Returns its status and the page."""
    simulate, page = folder / "simulate", folder / "CAMPAIGNS.md"
    simulate.write_text(f'#!/bin/sh\necho "3600 s simulated"\n[ "$2" != {failing_block} ]\n')
    simulate.chmod(0o755)
    if not page.exists():
        page.write_text(PAGE)
    command = [sys.executable, ROOT / "Tools/Simulate/campaign.py", simulate, page, model, str(hours)]
    return subprocess.run(command, timeout=60).returncode, page.read_text()


def test_a_campaign_adds_to_the_row_of_its_model_and_stops_before_a_failed_seed(tmp_path):
    row = re.search(r"\| cluster \| (\d+) \| ([\d.]+) \|", PAGE)
    last, hours = int(row[1]), float(row[2])
    expected = PAGE.replace(row[0], f"| cluster | {last + 16} | {hours + 2:.1f} |")
    assert campaign(tmp_path, "cluster", hours=10, failing_block=last + 17) == (1, expected)
    assert campaign(tmp_path, "cluster", hours=10, failing_block=last + 17) == (1, expected)


def test_the_first_campaign_of_a_model_adds_its_row(tmp_path):
    status, page = campaign(tmp_path, "invented", hours=1)
    row = re.search(r"\| invented \| (\d+) \| ([\d.]+) \|\n", page)
    assert status == 0
    assert int(row[1]) == 8 * float(row[2])
    assert page.replace(row[0], "") == PAGE
