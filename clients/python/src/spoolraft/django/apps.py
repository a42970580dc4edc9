"""Lets Django find the management command."""

from django.apps import AppConfig


class SpoolraftConfig(AppConfig):
    name = "spoolraft.django"
    label = "spoolraft"
