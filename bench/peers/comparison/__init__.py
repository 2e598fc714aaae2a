"""The comparison with VictoriaLogs and ClickHouse that `run.py` runs."""
