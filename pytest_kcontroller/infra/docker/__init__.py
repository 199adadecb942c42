"""Docker containers and networks that are labelled with their owner's session and removed when the owner dies."""
