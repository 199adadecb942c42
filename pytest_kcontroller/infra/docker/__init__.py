"""Docker containers and networks that are labelled with their owner's session and removed when the owner dies."""

WITHHELD_URL = "unix:///no-engine-in-the-runner"
"""The value of DOCKER_HOST in a runner that was started without --docker."""
