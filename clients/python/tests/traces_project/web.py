"""Creates the database, prints its port, and serves one request."""

from wsgiref.simple_server import make_server

from django.core.management import call_command
from django.core.wsgi import get_wsgi_application

with make_server("127.0.0.1", 0, get_wsgi_application()) as server:
    call_command("migrate", verbosity=0)
    print(server.server_port, flush=True)
    server.handle_request()
