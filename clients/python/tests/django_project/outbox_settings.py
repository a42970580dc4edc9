"""The project with the outbox. DATABASE has the JSON of the settings that its two databases share."""

import json
import os

from settings import INSTALLED_APPS, SECRET_KEY, TASK_API, TASKS

__all__ = ["DATABASES", "INSTALLED_APPS", "SECRET_KEY", "TASKS", "TASK_API"]

_shared = json.loads(os.environ["DATABASE"])
if _shared["ENGINE"].endswith("mysql"):
    import pymysql

    pymysql.install_as_MySQLdb()

_names = {alias: f"{_shared['NAME']}_{alias}" for alias in ("default", "other")}
DATABASES = {alias: {**_shared, "NAME": name, "TEST": {"NAME": name}} for alias, name in _names.items()}
del TASKS["default"]["OPTIONS"]["OUTBOX"]
