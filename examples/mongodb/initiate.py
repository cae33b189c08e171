"""initiate.py ADDRESS MEMBER...: makes a replica set that elects after 2 s instead of 10 s."""

import sys

from pymongo import MongoClient

_, address, *members = sys.argv
server: MongoClient[dict[str, object]] = MongoClient(address, directConnection=True, timeoutMS=5000)
if "setName" not in server.admin.command("hello"):
    config = {
        "_id": "set",
        "members": [{"_id": index, "host": host} for index, host in enumerate(members)],
        "settings": {"electionTimeoutMillis": 2000, "heartbeatIntervalMillis": 500},
    }
    server.admin.command("replSetInitiate", config)
